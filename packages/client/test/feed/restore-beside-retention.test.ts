import { expect, test } from "vitest";
import { openFeed } from "../../../backup/src/continuous/feed.js";
import type { ClusterCalls } from "../../../backup/src/model/cluster-calls.js";
import { restoreMoment } from "../../../backup/src/restore/restore-moment.js";
import { BackupError, type RestoreResult } from "../../src/backup/index.js";
import { Rig } from "./rig.js";

const retention: unknown = expect.stringContaining("retention removed");
const refusal = {
  code: "BACKUP_INCOMPLETE",
  reason: "MOMENT_REMOVED",
  message: retention,
  outcome: "not-applied",
};

test.each([
  { name: "plans again", stalls: 1, plans: 2, wanted: { warnings: [retention] } },
  { name: "gives up after three plans", stalls: 9, plans: 3, wanted: refusal },
  { name: "never changes a requested time", stalls: 1, hasTime: true, plans: 1, wanted: refusal },
  {
    name: "fails after a write",
    stalls: 0,
    writes: true,
    plans: 1,
    wanted: { ...refusal, outcome: "unknown" },
  },
])(
  "a restore whose files retention deletes $name",
  async ({ stalls, hasTime, writes, plans, wanted }) => {
    const rig = new Rig();
    const follower = rig.follow({ keep: 1, fullIntervalMs: 5_000 });
    await rig.busy(3);
    const calls = { clock: rig.clock, wallMs: () => rig.nowMs } as unknown as ClusterCalls;
    const moments: string[] = [];
    const onMoment = (moment: string) => moments.push(moment) <= stalls && rig.busy(20);
    const atMs = hasTime ? rig.nowMs - 1_000 : undefined;
    const feed = await openFeed(rig.storage);
    const result = await restoreMoment(calls, feed, atMs, { onMoment }, async ({ warnings }) => {
      if (!writes) return { warnings } as RestoreResult;
      await rig.busy(20);
      throw new BackupError("BACKUP_IO", "it is missing", { outcome: "unknown" });
    }).catch((error: unknown) => error);
    expect(result).toMatchObject(wanted);
    expect(moments).toHaveLength(plans);
    await follower.stop();
  },
);
