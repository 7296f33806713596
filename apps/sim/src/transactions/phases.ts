/**
 * The setup and final checks of a simulation with cross-shard transactions. A *prepared part* is one
 * shard's share of a transaction, which holds locks. The transaction's *home* shard stores its
 * *verdict*: commit or abort.
 */
import { findShardTags } from "@titan/testkit/transactions";
import { internalsOf, META_GROUP } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { runClient } from "../quorum/phases.js";
import { tagsOfRanges } from "../splits/phases.js";

/** The shards of a run with splits grow from one or two to four, and rarely further by themselves. */
const SPLIT_TAGS = 4;
const UNLOCK_WITHIN_MS = 10_000;
/** Commands that a coordinator sends again if it gets no answer. */
const REPEATED = ["prepare", "finish", "resolve"];
const MAX_COPY_DELAY_MS = 2_000;

// The system keys of docs/formats/shard.md.
const PREPARED_PARTS = { prefix: Uint8Array.of(0, 0, 7) };
const VERDICTS = { prefix: Uint8Array.of(0, 0, 8, 0, 0, 2) };
/**
 * How many numbers a record with one verdict holds: the version, two watermarks, and that verdict's
 * ticket and branch.
 */
const NUMBERS_WITH_ONE_VERDICT = 5;

export async function prepareTransactions(cluster: SimCluster): Promise<void> {
  const { settings, splits, transactions } = cluster.scenario;
  const operator = new SimClient(cluster, "operator");
  await runClient(operator, async () => {
    cluster.shardTags = splits
      ? tagsOfRanges(cluster, SPLIT_TAGS)
      : await operator.retryUntilOk("locate", (sdk) => findShardTags(sdk, settings.shards));
  });
  cluster.stallRate = transactions?.stallRate ?? 0;
  if (transactions?.hasLateCopies) sendLateCopies(cluster, REPEATED, 0.1);
}

/** Simulates an original request that arrives after its retry. */
export function sendLateCopies(cluster: SimCluster, types: readonly string[], share: number): void {
  const { world, replicas, releases } = cluster;
  const random = world.random.fork();
  replicas.listeners.add((node, group, command) => {
    const { type } = releases.checkout.decodeCommand(command).body;
    if (!types.includes(type) || !random.chance(share)) return;
    const copy = Uint8Array.from(command);
    const propose = async (): Promise<void> => {
      // `awaitUnlocked` has ended the faults.
      if (replicas.listeners.size === 0) return;
      world.note(node.id, `receives a late copy of a ${type} for group ${group}`);
      cluster.count("late copies");
      await Promise.allSettled([node.raft?.group(group)?.propose(copy)]);
    };
    node.machine.process?.post(propose, random.between(0, random.pick([50, MAX_COPY_DELAY_MS])));
  });
}

/**
 * Names a replica that has a matching record in `range`. Damaged stores are left to the replica
 * checks.
 */
function findRecord(
  { nodes }: SimCluster,
  range: object,
  matches: (value: Uint8Array) => boolean = () => true,
): string | undefined {
  for (const node of nodes) {
    for (const { id } of node.raft?.groups().filter((group) => group.id !== META_GROUP) ?? []) {
      try {
        const records = [...(internalsOf(node, id)?.db.entriesSync(range) ?? [])];
        if (records.some(({ value }) => matches(value))) return `group ${id} on ${node.id}`;
      } catch (error) {
        if (!node.hadDiskErrors) throw error;
      }
    }
  }
  return undefined;
}

/**
 * Waits until no prepared part is left. No client makes calls meanwhile, so recovery must do that
 * unaided.
 */
export async function awaitUnlocked(cluster: SimCluster): Promise<void> {
  cluster.stallRate = 0;
  cluster.replicas.listeners.clear();
  const locked = (): string | undefined => findRecord(cluster, PREPARED_PARTS);
  if (await cluster.until(() => locked() === undefined, UNLOCK_WITHIN_MS)) return;
  cluster.world.fail("no locks left", `${locked()} has a prepared part after healing`);
}

/**
 * A home shard discards old verdicts at its next decision, so after one more commit only that one
 * may remain.
 */
export async function checkRecords(cluster: SimCluster): Promise<void> {
  const { world } = cluster;
  const hasOldVerdicts = (value: Uint8Array): boolean =>
    value.filter((byte) => byte < 0x80).length > NUMBERS_WITH_ONE_VERDICT;
  const stale = (): string | undefined => findRecord(cluster, VERDICTS, hasOldVerdicts);
  await awaitUnlocked(cluster);
  const client = new SimClient(cluster, "operator");
  await runClient(client, async () => {
    const shards = cluster.replicas.map?.shards.length ?? 0;
    const shardTags =
      shards > cluster.shardTags.length
        ? await client.retryUntilOk("locate", (sdk) => findShardTags(sdk, shards))
        : cluster.shardTags;
    for (let home = 1; home < shardTags.length; home++) {
      const writes = shardTags.slice(0, home + 1).map((key) => ({ type: "delete", key }) as const);
      await client.retryUntilOk(`commit at shard ${home}`, (sdk) => sdk.batch(writes));
    }
  });
  await awaitUnlocked(cluster);
  if (await cluster.until(() => stale() === undefined, UNLOCK_WITHIN_MS)) return;
  world.fail("no records left", `${stale()} keeps the verdicts of finished transactions`);
}
