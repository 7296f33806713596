/**
 * Scripted scenarios for quorum keyspaces. Each delays or drops chosen calls between nodes to create
 * a race that random faults rarely produce, and then checks what clients see. A *holder* is a node
 * with a replica of the key, and a *hint* is a write kept for an unreachable holder. Tombstone
 * collection first *flushes* all hints, and then *sweeps* (removes) the tombstones that all holders
 * confirm.
 */
import type { ClusterPlan } from "../cluster/cluster-plan.js";
import { expiryAcrossReboots } from "./expiry-script.js";
import { lowerFactor } from "./replication-script.js";
import type { Stage } from "./stage.js";

interface Script {
  readonly nodes: number;
  readonly settings: Partial<ClusterPlan["settings"]>;
  readonly run: (stage: Stage) => Promise<void>;
}

/** A hint is delivered during the flush, and again after the sweep. The key must stay deleted. */
async function lateHint(stage: Stage): Promise<void> {
  const { quorum, world } = stage.cluster;
  const [first, sender, target] = [stage.holder(0), stage.holder(1), stage.holder(2)];
  const fence = quorum.fenceOf(sender);
  const copies: (() => void)[] = [];
  quorum.intercept = ({ from, to, method, send, sendCopy }) => {
    if (method !== "quorumStore" || from !== sender || to !== target) return send();
    if (quorum.fenceOf(sender) === fence) return send({ isLost: true });
    copies.push(sendCopy);
    return send();
  };
  await stage.write(sender, "old", "quorum");
  await stage.write(first, undefined, "all");
  await stage.until("the tombstone was collected", () => copies.length > 0 && quorum.isEmpty());
  for (const sendCopy of copies) sendCopy();
  await world.sleep(1_000);
  await stage.expect(first, undefined);
}

/** A key is written after the holders have confirmed its tombstone, and before they remove it. */
async function writeDuringSweep(stage: Stage): Promise<void> {
  const { quorum } = stage.cluster;
  const sweeper = stage.holder(0);
  const fence = quorum.fenceOf(sweeper);
  let confirmations = 0;
  let isWritten = false;
  quorum.intercept = async ({ from, body, send, sleep }) => {
    const isSweep = from === sweeper && quorum.fenceOf(from) > fence && body.includes('"match"');
    const answer = await send();
    if (!isSweep) return answer;
    confirmations += 1;
    for (; ; await sleep(50)) if (isWritten) return answer;
  };
  await stage.write(sweeper, "old", "all");
  await stage.write(sweeper, undefined, "all");
  await stage.until("both peers confirmed the tombstone", () => confirmations >= 2);
  await stage.write(sweeper, "new", "all");
  isWritten = true;
  await stage.cluster.world.sleep(1_000);
  await stage.expect(sweeper, "new");
}

/** The only holder leaves, and its records travel slowly. */
async function slowMove(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const leaver = stage.holder(0);
  const [reader = leaver] = cluster.nodes.filter((node) => node !== leaver);
  await stage.write(leaver, "v", "all");
  cluster.quorum.intercept = async ({ body, send, sleep }) => {
    if (body.includes('"merge"')) await sleep(3_000);
    return send();
  };
  cluster.dismiss(leaver);
  await stage.until("the shard moved", () => stage.holder(0) === reader);
  await stage.expect(reader, "v");
}

/** A holder takes a write alone, and stays away until its replica has been replaced. */
async function absentWriter(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const absent = stage.holder(-1);
  absent.isLeaving = true;
  await stage.isolated(absent, async () => {
    await stage.write(absent, "v", "one");
    await stage.until("the replica was replaced", () =>
      [0, 1, 2].every((at) => stage.holder(at) !== absent),
    );
    await cluster.world.sleep(20_000);
  });
  await stage.until("the node left", () => absent.isRetired);
  await stage.expect(stage.holder(0), "v");
}

/** A holder that has missed a value deletes it without a context. */
async function staleCoordinator(stage: Stage): Promise<void> {
  const { quorum } = stage.cluster;
  const [first, stale] = [stage.holder(0), stage.holder(-1)];
  quorum.intercept = ({ to, send }) => send({ isLost: to === stale });
  await stage.write(first, "old", "quorum");
  await stage.write(stale, undefined, "quorum");
  quorum.intercept = ({ send }) => send();
  await stage.expect(first, undefined);
}

/** The last two digits of the seed select the script. */
export const SCRIPTS: Readonly<Record<number, Script>> = {
  91: { nodes: 3, settings: {}, run: lateHint },
  92: { nodes: 3, settings: {}, run: writeDuringSweep },
  93: { nodes: 2, settings: { replicationFactor: 1 }, run: slowMove },
  94: { nodes: 4, settings: { replaceAfter: 4_000 }, run: absentWriter },
  95: { nodes: 3, settings: {}, run: expiryAcrossReboots },
  96: { nodes: 3, settings: {}, run: staleCoordinator },
  97: { nodes: 5, settings: { maxHintBytes: 0 }, run: lowerFactor },
};
