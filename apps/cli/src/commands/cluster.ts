/** Commands that show and change which nodes a cluster has, and which of them hold its shards. */

import type { ClusterNodeStatus, ClusterStatus } from "@titan/client";
import { UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { counted, formatDuration, table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";

export function registerCluster(program: CliCommand): void {
  program
    .define("members", "", "list the nodes of the cluster")
    .description(
      "Lists the nodes of the cluster as seen by the node that responds: whether each is alive, " +
        "suspect or dead, and when it was last seen. Needs no leader or majority.",
    )
    .run(members);
  program
    .define("join", "<node> [options]", "print the command that adds a node")
    .description(
      "Prints the command to run on a new machine to join this cluster. The node receives its share of " +
        "the replicas automatically; `titan members` shows the progress. With TLS, add its --tls flags.",
    )
    .argument("<node>", "the new node's id, which must not have been used before")
    .option("--grpc-addr <address>", "the address at which clients and nodes reach it", "HOST:7420")
    .option("--data-dir <directory>", "an empty data directory", "/var/lib/titan")
    .run(join);
  program
    .define("leave", "<node> [options]", "remove a node from the cluster")
    .description(
      "Drains a node, a few replicas at a time, and removes it from the cluster; its process then exits. " +
        "Returns immediately; `titan members` shows the progress. Refuses to remove a running node if " +
        "too few would remain for the replication factor.",
    )
    .argument("<node>", "the node's id")
    .option("--cancel", "cancel the removal")
    .option("--allow-fewer-replicas", "allow fewer nodes than the replication factor")
    .option(
      "--force",
      "do not wait for a lost node's quorum data; writes that only it has are lost",
    )
    .run(leave);
  program
    .define("transfer", "<shard> <node>", "transfer a shard's leadership")
    .description("Transfers a shard's leadership to another of its replicas, without downtime.")
    .argument("<shard>", "the shard's number", parseShard)
    .argument("<node>", "the id of the new leader")
    .run(async ({ client, call, print }, shard: number, leader: string) => {
      await client.admin.transferLeader(shard, leader, call);
      await print.done(`${leader} leads shard ${shard}`, { shard, leader });
    });
  program
    .define("balancer", "<pause|resume>", "pause or resume automatic rebalancing")
    .description(
      "Pauses or resumes the automatic rebalancing of replicas and leaders. Moves in progress are completed.",
    )
    .choiceArgument("<order>", "the action", ["pause", "resume"], "the balancer")
    .run(async ({ client, call, print }, order: string) => {
      const paused = order === "pause";
      await (paused ? client.admin.pauseBalancer(call) : client.admin.resumeBalancer(call));
      await print.done(paused ? "The balancer is paused" : "The balancer is running", { paused });
    });
}

export async function clusterOf({ client, call }: CommandContext): Promise<ClusterStatus> {
  const { cluster, endpoint } = await client.status(undefined, call);
  if (cluster !== undefined) return cluster;
  throw new UsageError(
    `${endpoint} is not in a cluster yet; it is waiting for titan init, or to join one`,
  );
}

async function members(context: CommandContext): Ending {
  const { print } = context;
  const { nodes } = await clusterOf(context);
  const head = [
    "NODE",
    "CLIENTS",
    "NODES",
    "ZONE",
    "WEIGHT",
    "REPLICAS",
    "LEADS",
    "CLOCK",
    "STATE",
    ...(nodes.some(({ health }) => health !== undefined) ? ["HEALTH", "LAST SEEN"] : []),
  ];
  const rowOf = (node: ClusterNodeStatus, colors: Colors): string[] => {
    const { replicas, leads, clockOffsetMs } = node;
    const known = [node.nodeId, node.grpcAddr, node.raftAddr, node.zone || "-", `${node.weight}`];
    const health = healthCells(node, colors);
    if (!node.reachable) return [...known, "?", "?", "?", colors.red("not reachable"), ...health];
    const clock = `${clockOffsetMs > 0 ? "+" : ""}${clockOffsetMs} ms`;
    const state = node.state === "draining" ? "leaving" : "active";
    return [...known, `${replicas}`, `${leads}`, clock, state, ...health];
  };
  await print.answer({ nodes }, (colors) =>
    table(
      head,
      nodes.map((node) => rowOf(node, colors)),
      colors,
    ),
  );
}

function healthCells(
  { health, lastSeenAgoMs: agoMs }: ClusterNodeStatus,
  colors: Colors,
): string[] {
  if (health === undefined) return [];
  const verdict = health === "alive" ? health : colors.red(health);
  if (agoMs === undefined) return [verdict, "unknown"];
  return [verdict, agoMs < 2_000 ? "just now" : `${formatDuration(agoMs)} ago`];
}

async function join(
  context: CommandContext,
  node: string,
  flags: { grpcAddr: string; dataDir: string },
): Ending {
  const { nodes } = await clusterOf(context);
  if (nodes.some(({ nodeId }) => nodeId === node)) {
    throw new UsageError(`the cluster already has a node ${node}; ids cannot be reused`);
  }
  const seeds = nodes
    .filter(({ reachable, state }) => reachable && state === "active")
    .map(({ grpcAddr }) => grpcAddr);
  const command =
    `titan-node --node-id ${node} --join ${seeds.join(",")} ` +
    `--grpc-addr ${flags.grpcAddr} --data-dir ${flags.dataDir}`;
  await context.print.done(`On the new machine, run:\n  ${command}`, { node, command });
}

async function leave(
  context: CommandContext,
  node: string,
  flags: { cancel?: true; force?: true; allowFewerReplicas?: true },
): Ending {
  const { client, call, print } = context;
  if (flags.cancel && flags.force) throw new UsageError("--force cannot be used with --cancel");
  // The cluster takes an empty id for the node that responds.
  if (node === "") throw new UsageError("the id of the node is empty");
  if (flags.cancel) {
    await client.admin.stay(node, call);
    return print.done(`${node} stays`, { node, leaves: false });
  }
  const { force, allowFewerReplicas } = flags;
  const { replicas } = await client.admin
    .leave(node, { ...call, force, allowFewerReplicas })
    .catch(withFlagAdvice);
  const progress =
    replicas === 0
      ? "is leaving or has left; it keeps no replicas"
      : `is leaving; ${counted(replicas, "replica")} to move away first`;
  await print.done(`${node} ${progress}`, { node, leaves: true, replicas });
  // The removal has been accepted, so a status that cannot be read must not fail the command.
  const cluster = await clusterOf(context).catch(() => undefined);
  if (cluster !== undefined) await warnOfFewReplicas(context, cluster, [node]);
}

/** Throws the error. A refusal for too few remaining nodes names the flag in place of the SDK's option. */
function withFlagAdvice(error: unknown): never {
  if (!isClientError(error) || !error.message.includes("allowFewerReplicas")) throw error;
  throw new UsageError(error.message.replace("allowFewerReplicas", "--allow-fewer-replicas"));
}

/** Warns if the nodes that remain without `leaving` are too few for the replication factor. */
export async function warnOfFewReplicas(
  { print }: CommandContext,
  { nodes, replicationFactor }: ClusterStatus,
  leaving: readonly string[],
): Promise<void> {
  const active = nodes.filter(({ state }) => state === "active");
  const kept = active.filter(({ nodeId }) => !leaving.includes(nodeId)).length;
  if (kept >= replicationFactor) return;
  const tolerated = Math.floor((kept - 1) / 2);
  let risk = `tolerates the failure of only ${counted(tolerated, "node")}`;
  if (kept === 2) risk = "stops serving if either node fails";
  if (kept === 1) risk = "loses all data if that node's disk is lost";
  await print.warn(
    `with ${counted(kept, "node")} left, each shard has only ${counted(kept, "replica")} instead of ` +
      `${replicationFactor}, and the cluster ${risk}. Add a node with \`titan join NODE\`, or keep ` +
      "one that is still leaving with `titan leave NODE --cancel`",
  );
}

function parseShard(text: string): number {
  const shard = Number(text);
  if (/^\d+$/.test(text) && shard <= 0xffff_ffff) return shard;
  throw new UsageError(`a shard must be a number, not '${text}'; \`titan shards\` lists them`);
}
