/** `shards` lists the shards, and raises their number. */

import type { ClusterStatus, ShardStatus } from "@titan/client";
import { formatActivity } from "@titan/platform/status-sentences";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { failureOf } from "../failure.js";
import { counted, formatCount, formatSize, table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import { DAY_MS, parseCount } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { clusterOf } from "./cluster.js";

interface ShardsFlags {
  readonly wait?: number;
  readonly detach?: true;
}

const MAX_SHARDS = 1024;
const POLL_MS = 500;
/** The command gives up on a cluster that has not answered for this long. */
const SILENCE_MS = 120_000;

const REASONS: Readonly<Record<string, string>> = {
  size: "data size",
  keys: "key count",
  nodes: "node count",
};

const HELP = `
Actions:
  grow <count>   split shards until there are that many, at most ${MAX_SHARDS}, and show the progress
  auto [on|off]  split shards as the data, the nodes and the load grow
  stop           end a growth after the current split, and turn automatic splits off

Shards cannot be merged again. If --wait runs out, grow exits with 7. The growth
then goes on, as it does after Ctrl-C.

Examples:
  titan shards
  titan shards grow 32
  titan shards auto
`;

export function registerShards(program: CliCommand): void {
  program
    .define("shards", "[grow <count>|auto|stop]", "list the shards, or split them")
    .description(
      "Lists the shards with their leaders, replicas and replication lag, or splits them while the " +
        "cluster serves.",
    )
    .choiceArgument("[action]", "the action", ["grow", "auto", "stop"], "shards")
    .argument("[value]", "grow: the number of shards; auto: on or off")
    .durationOption("--wait <duration>", "grow: wait at most this long", DAY_MS)
    .option("--detach", "grow: return once the cluster has accepted the count")
    .examples(HELP)
    .plan(plan);
}

function plan(action: string | undefined, value: string | undefined, flags: ShardsFlags): Work {
  if (action === "grow") {
    if (value === undefined) throw new UsageError("shards grow needs the number of shards");
    if (flags.detach && flags.wait !== undefined)
      throw new UsageError("--wait cannot be used with --detach");
    const count = parseCount(value, "the number of shards", MAX_SHARDS);
    return (context) => grow(context, count, flags);
  }
  if (flags.detach || flags.wait !== undefined)
    throw new UsageError(`${flags.detach ? "--detach" : "--wait"} applies only to shards grow`);
  if (action === "auto") {
    if (value !== undefined && value !== "on" && value !== "off")
      throw new UsageError(`shards auto takes on or off, not '${value}'`);
    return (context) => setAuto(context, value !== "off");
  }
  if (value !== undefined) throw new UsageError(`shards stop takes no value, but got '${value}'`);
  return action === "stop" ? stop : list;
}

async function setAuto({ client, call, print }: CommandContext, autoSplit: boolean): Ending {
  await client.alter.autoSplit(autoSplit, call);
  await print.done(`Automatic splits are ${autoSplit ? "on" : "off"}`, { autoSplit });
}

async function stop({ client, call, print }: CommandContext): Ending {
  await client.alter.stopSplits(call);
  const text = "No further split begins, and automatic splits are off";
  await print.done(text, { autoSplit: false, stopped: true });
}

async function grow(context: CommandContext, target: number, flags: ShardsFlags): Ending {
  const { client, call, print, ports } = context;
  await client.alter.growShards(target, call);
  const endMs = ports.clock.monotonicMs() + (flags.detach ? 0 : (flags.wait ?? Infinity));
  const poll = poller(context);
  let cluster = await clusterOf(context);
  let reported = "";
  // Count polls that show no growth instead of giving up at once, because a node may not have the
  // new map yet.
  let looksWithoutGrowth = 0;
  while (!isGrown(cluster, target) && ports.clock.monotonicMs() < endMs) {
    const isAbandoned = Math.max(cluster.growth?.target ?? 0, cluster.shards.length) < target;
    looksWithoutGrowth = isAbandoned ? looksWithoutGrowth + 1 : 0;
    if (looksWithoutGrowth > 6) break;
    const text = progressText(cluster, target);
    if (text !== reported) await print.aside(text, { shards: cluster.shards.length, target });
    reported = text;
    cluster = await poll(cluster);
  }
  const { length } = cluster.shards;
  const done = isGrown(cluster, target);
  const text = done ? `The cluster has ${counted(length, "shard")}` : progressText(cluster, target);
  await print.answer({ shards: length, target, done }, () => `${text}\n`);
  if (done || flags.detach) return;
  await print.warn(
    looksWithoutGrowth > 6
      ? "the growth was stopped, or given a lower target"
      : "timed out; the growth goes on, and `titan status` shows it",
  );
  return EXIT.problemFound;
}

/** Returns a function that polls the status. It tolerates node restarts, and ignores outdated maps. */
function poller(context: CommandContext): (last: ClusterStatus) => Promise<ClusterStatus> {
  const { clock } = context.ports;
  let answeredMs = clock.monotonicMs();
  return async (last) => {
    await sleep(clock, POLL_MS, context.call.signal);
    try {
      const next = await clusterOf(context);
      answeredMs = clock.monotonicMs();
      return next.epoch >= last.epoch ? next : last;
    } catch (error) {
      const isPassing = failureOf(error, []).exitCode === EXIT.unavailable;
      if (isPassing && clock.monotonicMs() - answeredMs < SILENCE_MS) return last;
      throw error;
    }
  };
}

function isGrown({ shards, growth }: ClusterStatus, target: number): boolean {
  if (shards.length < target) return false;
  const isServing = ({ splitPhase, leader }: ShardStatus) =>
    splitPhase !== "splitting" && leader !== undefined;
  return growth !== undefined || shards.every(isServing);
}

function progressText({ shards, balancer }: ClusterStatus, target: number): string {
  const note = balancer.paused ? "the balancer is paused" : delayOf(balancer);
  return `${shards.length} of ${counted(target, "shard")}${note === undefined ? "" : `; ${note}`}`;
}

/** Describes the obstacle to a split and the stalled work, if there are any. */
function delayOf({ plan, stalls, blocked }: ClusterStatus["balancer"]): string | undefined {
  if (plan?.kind === "cannot-split") return formatActivity({ plan, stalls, blocked });
  return stalls.length === 0 ? undefined : formatActivity({ stalls, blocked });
}

/** The notes on splits for `titan status`. */
export function splitNotes({ shards, growth, autoSplit }: ClusterStatus): string[] {
  const splitting = shards.filter(({ splitPhase }) => splitPhase === "splitting");
  return [
    ...(autoSplit === true ? ["split automatically"] : []),
    ...(growth ? [`growing to ${growth.target} (${reasonText(growth.reason)})`] : []),
    ...splitting.map(({ shard }) => `splitting shard ${shard}`),
  ];
}

function reasonText(reason: string): string {
  return REASONS[reason] ?? reason;
}

async function list(context: CommandContext): Ending {
  const { print } = context;
  const { shards } = await clusterOf(context);
  const hasSplits = shards.some(({ origin, splitPhase }) => origin ?? splitPhase);
  const head = ["SHARD", "LEADER", "REPLICAS", "KEYS", "DATA", "REVISION", "MOVE"];
  const rowOf = (status: ShardStatus, colors: Colors): string[] => {
    const { shard, leader, replicas, keys, liveBytes, commitIndex, move } = status;
    return [
      `${shard}`,
      leader ?? colors.red("none"),
      replicas.map((replica) => replicaText(replica, colors)).join(" "),
      formatCount(keys),
      formatSize(liveBytes),
      `${commitIndex}`,
      move === undefined ? "" : `${move.from ?? ""} → ${move.to ?? ""}`.trim(),
      ...(hasSplits ? [splitText(status)] : []),
    ];
  };
  const titles = hasSplits ? [...head, "SPLIT"] : head;
  await print.answer({ shards }, (colors) =>
    table(
      titles,
      shards.map((status) => rowOf(status, colors)),
      colors,
    ),
  );
}

function splitText({ origin, splitPhase }: ShardStatus): string {
  const from = origin && `from ${origin.parent} (${reasonText(origin.reason)})`;
  return [from, splitPhase].filter((text) => text !== undefined).join(", ");
}

function replicaText(replica: ShardStatus["replicas"][number], { red }: Colors): string {
  const { nodeId, voter, lag, reachable } = replica;
  if (!reachable) return red(`${nodeId} (not reachable)`);
  const notes = [...(voter ? [] : ["catching up"]), ...(lag > 0 ? [`${lag} behind`] : [])];
  return notes.length === 0 ? nodeId : `${nodeId} (${notes.join(", ")})`;
}
