import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { type InternalOptions, withInternalOptions } from "../../src/internal/index.js";
import { openShared } from "../../src/shared/index.js";
import { newDirectory } from "../shared/rig.js";

test.each<InternalOptions>([{ maxHolds: 1 }, { blockingSyncs: false }, { cacheGroup: {} }])(
  "a store takes %o only through the private entry point",
  async (options) => {
    await expect(Bitcask.open(":memory:", options)).rejects.toThrow(TypeError);
    await expect(openShared(newDirectory(), options)).rejects.toThrow(TypeError);
    await using db = await Bitcask.open(":memory:", { ...withInternalOptions(options) });
    expect(db.stats().keys).toBe(0);
  },
);
