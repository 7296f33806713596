/** Quotas across splits. */

import { expect, onTestFinished, test, vi } from "vitest";
import { ShardUsage } from "../../src/shard/state/shard-usage.js";
import { put } from "../support/transaction-rig.js";
import { RoutingRig } from "./routing-rig.js";

test.each([1, 3])(
  "a quota holds across splits of %i shards, however long counting would take",
  { timeout: 300_000 },
  async (shards) => {
    const rig = await RoutingRig.start({ shards });
    const { meta, quotas } = rig.first;
    const keys = Array.from({ length: 16 }, (_, at) => rig.keyIn(at % 8));
    await rig.write(keys, "v");
    const quota = { maxKeys: 24, maxBytes: 0, maxRate: 0 };
    await meta.change({ type: "set-quota", keyspace: "default", ...quota }, rig.call().limits);
    await rig.cluster.until("the keys are counted", () => quotas.list()[0]?.isCounted === true);
    const counting = vi.spyOn(ShardUsage.prototype, "countSlice").mockReturnValue(false);
    onTestFinished(() => counting.mockRestore());

    await rig.split(0, shards, 0);
    const add = (eighth: number) => rig.router.put(put(rig.keyIn(eighth), "v"), rig.call());
    for (let eighth = 0; eighth < 8; eighth += 1) await add(eighth);
    await expect(add(7)).rejects.toMatchObject({ code: "QUOTA_EXCEEDED" });
    await rig.router.delete(keys[1]!, rig.call());
    await add(7);
    expect(quotas.list()).toMatchObject([{ usedKeys: 24, isCounted: true }]);
  },
);
