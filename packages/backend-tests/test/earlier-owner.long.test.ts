/** A shared store that a process of release 0.8.0 owns. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { openShared } from "@titan/bitcask/shared";
import { expect, onTestFinished, test } from "vitest";
import { buildRelease, canBuildRelease } from "../../../test/released/build-release.mjs";

const RELEASE = "9f12b701c";

test.runIf(canBuildRelease(RELEASE))(
  "a take leaves an undecodable entry stored",
  async () => {
    const file = join(buildRelease(RELEASE).folder, "packages/bitcask/dist/shared/index.js");
    const old: { openShared: typeof openShared } = await import(pathToFileURL(file).href);
    const directory = await mkdtemp(join(tmpdir(), "titan-owner-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    await using owner = await old.openShared(directory, { values: "string" });
    await owner.putMany(Object.entries({ j1: "{bad", j2: "2" }));
    await using member = await openShared(directory, { values: "json" });
    const taken = await member.take({ prefix: "j", limit: 9, onError: () => {} });
    expect(taken).toMatchObject([{ key: "j2", value: 2 }]);
    expect(await owner.getMany(["j1", "j2"])).toEqual(["{bad", undefined]);
  },
  600_000,
);
