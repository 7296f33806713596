/** Commands that show and change which nodes a cluster has, and which of them hold its shards. */

import type { ClusterStatus, ShardStatus } from "@titan/client";
import { UsageError } from "../errors.js";
import { counted, formatCount, formatSize, table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";

export function registerCluster(program: CliCommand): void {
  program
    .define("members", "", "list the nodes of the cluster")
    .description("Lists the nodes of the cluster, as the node that is asked sees them.")
    .run(members);
  program
    .define("shards", "", "list the shards, who leads them and where they are")
    .description("Lists the shards with leader, replicas, and how far those are behind.")
    .run(shards);
  program
    .define("join", "<node> [options]", "say how a new node joins the cluster")
    .description(
      "Prints the command that a new machine joins this cluster with: it is that machine that joins. It gets its share of " +
        "the replicas by itself; `titan members` shows how far it is. With TLS, add its --tls flags.",
    )
    .argument("<node>", "the new node's id, which no node has had before")
    .option("--grpc-addr <address>", "where clients and nodes are to reach it", "HOST:7420")
    .option("--data-dir <directory>", "an empty directory of its own", "/var/lib/titan")
    .run(join);
  program
    .define("leave", "<node> [options]", "take a node out of the cluster")
    .description(
      "Empties a node, one replica at a time, and takes it out of the cluster; then its process ends. " +
        "Answers at once; `titan members` shows how far it is.",
    )
    .argument("<node>", "the node's id")
    .option("--cancel", "take it back: the node stays")
    .run(leave);
  program
    .define("transfer", "<shard> <node>", "hand a shard's leadership over")
    .description("Hands a shard's leadership over to another of its replicas, without a gap.")
    .argument("<shard>", "the shard's number", parseShard)
    .argument("<node>", "the id of the node that is to lead")
    .run(async ({ client, call, print }, shard: number, leader: string) => {
      await client.admin.transferLeader(shard, leader, call);
      await print.done(`${leader} leads shard ${shard}`, { shard, leader });
    });
  program
    .define("balancer", "<pause|resume>", "stop or resume the moving of replicas and leaders")
    .description(
      "Stops or resumes the moving of replicas and leaders by the cluster itself. What is under way is finished.",
    )
    .choiceArgument("<order>", "what it is to do", ["pause", "resume"], "the balancer")
    .run(async ({ client, call, print }, order: string) => {
      const paused = order === "pause";
      await (paused ? client.admin.pauseBalancer(call) : client.admin.resumeBalancer(call));
      await print.done(paused ? "The balancer stands still" : "The balancer goes on", { paused });
    });
}

async function clusterOf({ client, call }: CommandContext): Promise<ClusterStatus> {
  const { cluster, endpoint } = await client.status(undefined, call);
  if (cluster !== undefined) return cluster;
  throw new UsageError(`${endpoint} belongs to no cluster yet; it waits to be founded or admitted`);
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
  ];
  const rows = nodes.map((node) => {
    const { replicas, leads, clockOffsetMs } = node;
    const known = [node.nodeId, node.grpcAddr, node.raftAddr, node.zone || "-", `${node.weight}`];
    if (!node.reachable) return [...known, "?", "?", "?", print.colors.red("not reachable")];
    const clock = `${clockOffsetMs > 0 ? "+" : ""}${clockOffsetMs} ms`;
    const state = node.state === "draining" ? "leaving" : "active";
    return [...known, `${replicas}`, `${leads}`, clock, state];
  });
  await print.answer({ nodes }, (colors) => table(head, rows, colors));
}

async function shards(context: CommandContext): Ending {
  const { print } = context;
  const { shards } = await clusterOf(context);
  const head = ["SHARD", "LEADER", "REPLICAS", "KEYS", "DATA", "REVISION", "MOVE"];
  const rows = shards.map(({ shard, leader, replicas, keys, liveBytes, commitIndex, move }) => [
    `${shard}`,
    leader ?? print.colors.red("none"),
    replicas.map((replica) => replicaText(replica, print.colors)).join(" "),
    formatCount(keys),
    formatSize(liveBytes),
    `${commitIndex}`,
    move === undefined ? "" : `${move.from ?? ""} → ${move.to ?? ""}`.trim(),
  ]);
  await print.answer({ shards }, (colors) => table(head, rows, colors));
}

function replicaText(replica: ShardStatus["replicas"][number], { red }: Colors): string {
  const { nodeId, voter, lag, reachable } = replica;
  if (!reachable) return red(`${nodeId} (not reachable)`);
  const notes = [...(voter ? [] : ["catching up"]), ...(lag > 0 ? [`${lag} behind`] : [])];
  return notes.length === 0 ? nodeId : `${nodeId} (${notes.join(", ")})`;
}

async function join(
  context: CommandContext,
  node: string,
  flags: { grpcAddr: string; dataDir: string },
): Ending {
  const { nodes } = await clusterOf(context);
  if (nodes.some(({ nodeId }) => nodeId === node)) {
    throw new UsageError(`the cluster has a node ${node} already; ids are not used twice`);
  }
  const seeds = nodes
    .filter(({ reachable, state }) => reachable && state === "active")
    .map(({ grpcAddr }) => grpcAddr);
  const command =
    `npx @titan/node --node-id ${node} --join ${seeds.join(",")} ` +
    `--grpc-addr ${flags.grpcAddr} --data-dir ${flags.dataDir}`;
  await context.print.done(`On the new machine, run:\n  ${command}`, { node, command });
}

async function leave(context: CommandContext, node: string, flags: { cancel?: true }): Ending {
  const { client, call, print } = context;
  if (flags.cancel) {
    await client.admin.stay(node, call);
    return print.done(`${node} stays`, { node, leaves: false });
  }
  const { replicas } = await client.admin.leave(node, call);
  const left = replicas === 0 ? "" : `; ${counted(replicas, "replica")} to move away first`;
  await print.done(`${node} leaves${left}`, { node, leaves: true, replicas });
}

function parseShard(text: string): number {
  const shard = Number(text);
  if (/^\d+$/.test(text) && shard <= 0xffff_ffff) return shard;
  throw new UsageError(`a shard is a number, not '${text}'; \`titan shards\` lists them`);
}
