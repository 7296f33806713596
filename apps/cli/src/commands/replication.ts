/** `replication` shows or changes the number of replicas of each shard. */

import type { ClusterStatus } from "@titan/client";
import { formatBlockedWork } from "@titan/platform/status-sentences";
import { EXIT } from "../exit-codes.js";
import { failureOf } from "../failure.js";
import { counted } from "../output/format.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS, parseCount } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { clusterOf } from "./cluster.js";

interface ReplicationFlags {
  readonly force?: true;
  readonly wait?: number;
}

const MAX_FACTOR = 9;
const POLL_MS = 500;

const HELP = `
Exits with 7 if --wait runs out. The change then goes on.

Examples:
  titan replication 5 --wait 1h
  titan replication 3 --force
`;

export function registerReplication(program: CliCommand): void {
  program
    .define("replication", "[factor] [options]", "show or change the replication factor")
    .description(
      "Sets the number of replicas of each shard. The balancer then adds or removes one replica at " +
        "a time, while the cluster serves. Without a factor, shows the current one and the progress.",
    )
    .argument("[factor]", `1 to ${MAX_FACTOR}, at most the number of active nodes`, (text) =>
      parseCount(text, "the replication factor", MAX_FACTOR),
    )
    .option("--force", "accept a lower factor, or one at which a keyspace loses R + W > N")
    .durationOption("--wait <duration>", "wait up to this long for all shards", DAY_MS)
    .examples(HELP)
    .run(replication);
}

async function replication(
  context: CommandContext,
  factor: number | undefined,
  { force, wait }: ReplicationFlags,
): Ending {
  const { client, call, print, ports } = context;
  if (factor !== undefined) {
    await client.alter.replicationFactor(factor, { ...call, force });
    await warnOfCounts(context, factor);
  }
  const endMs = ports.clock.monotonicMs() + (wait ?? 0);
  let cluster = await clusterOf(context);
  // The node that answers may not have the new map yet.
  const current = () => ({ ...cluster, replicationFactor: factor ?? cluster.replicationFactor });
  let reported = "";
  while (pendingShards(current()) > 0 && ports.clock.monotonicMs() < endMs) {
    const text = progressText(current());
    if (text !== reported) await print.aside(text, progressOf(current()));
    reported = text;
    await sleep(ports.clock, POLL_MS, call.signal);
    cluster = await clusterOf(context).catch((error: unknown) => {
      if (failureOf(error, []).exitCode !== EXIT.unavailable) throw error;
      return cluster;
    });
  }
  const summary = `Replication factor ${current().replicationFactor}: ${progressText(current())}\n`;
  await print.answer(progressOf(current()), () => summary);
  if (wait === undefined || pendingShards(current()) === 0) return;
  await print.warn("timed out; `titan doctor` shows why");
  return EXIT.problemFound;
}

/** The cluster checks the R and W of keyspaces, but cannot know those that clients will pass. */
async function warnOfCounts(context: CommandContext, factor: number): Promise<void> {
  const { client, call, print } = context;
  if (factor === 1) return;
  const keyspaces = await client.admin.listKeyspaces(call);
  if (keyspaces.every(({ quorum }) => quorum === undefined)) return;
  await print.warn(
    `clients that pass numbers for R and W now need R + W > ${factor} to read their writes, and neither may exceed ${factor}`,
  );
}

/** The shards that have yet to get as many replicas as the factor and the active nodes allow. */
export function pendingShards(cluster: ClusterStatus): number {
  const wanted = replicasOf(cluster);
  return cluster.shards.filter(({ replicas, move }) => {
    if (move === undefined) return replicas.filter(({ voter }) => voter).length !== wanted;
    return move.from === undefined || move.to === undefined || replicas.length < wanted;
  }).length;
}

function replicasOf({ nodes, replicationFactor }: ClusterStatus): number {
  return Math.min(replicationFactor, nodes.filter(({ state }) => state === "active").length);
}

function progressOf(cluster: ClusterStatus) {
  const { replicationFactor, shards } = cluster;
  return { replicationFactor, shards: shards.length, pendingShards: pendingShards(cluster) };
}

export function progressText(cluster: ClusterStatus): string {
  const { replicationFactor, shards, pendingShards: pending } = progressOf(cluster);
  const replicas = replicasOf(cluster);
  const obstacle = cluster.balancer.blocked.find(
    ({ kinds }) => kinds.includes("raise-replication") || kinds.includes("lower-replication"),
  );
  const notes = [
    `${shards - pending} of ${counted(shards, "shard")} at ${counted(replicas, "replica")}`,
    ...(replicas < replicationFactor ? ["more need more nodes"] : []),
    ...(pending > 0 && cluster.balancer.paused ? ["the balancer is paused"] : []),
    ...(pending > 0 && obstacle !== undefined ? [formatBlockedWork(obstacle)] : []),
  ];
  return notes.join("; ");
}
