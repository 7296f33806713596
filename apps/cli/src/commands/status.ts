/** `status` asks every endpoint about itself, once or again and again. */

import type { CallActivity, ClusterStatus, DiskIndexStatus, NodeStatus } from "@titan/client";
import type { StatusAnswer as Answer } from "@titan/client/doctor";
import { formatBlockedWork, formatProgress } from "@titan/platform/status-sentences";
import { UsageError } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { type Failure, failureOf, withContainerAdvice } from "../failure.js";
import {
  counted,
  formatCount,
  formatDuration,
  formatSize,
  formatTime,
  keyCount,
} from "../output/format.js";
import { frameText } from "../output/frame.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { backupRows } from "./backup-status.js";
import { contentionJson, contentionRows } from "./contention-status.js";
import { pendingShards, progressText } from "./replication.js";
import { splitNotes } from "./shards.js";

const DEFAULT_INTERVAL_MS = 1_000;

type StatusAnswer = Answer<Failure>;

interface StatusFlags {
  readonly watch?: true;
  readonly interval?: number;
  readonly hotKeys?: boolean;
}

export function registerStatus(program: CliCommand): void {
  const intervalHelp = "refresh interval of --watch (default: 1s)";
  program
    .define("status", "[options]", "show the status of the servers")
    .description("Shows the status of every endpoint. Exits with 4 if one is unreachable.")
    .option("--hot-keys", "list the most contended keys; needs the role admin")
    .option("--watch", "refresh until Ctrl-C")
    .durationOption("--interval <duration>", intervalHelp, DAY_MS)
    .examples(HELP)
    .plan(({ watch, interval, hotKeys = false }: StatusFlags) => {
      if (watch) return (context) => watchStatus(context, interval ?? DEFAULT_INTERVAL_MS, hotKeys);
      if (interval !== undefined) throw new UsageError("--interval requires --watch");
      return (context) => showStatus(context, hotKeys);
    });
}

const HELP = `
Rates, failures and latencies cover the last minute, and exclude scans and watches. Contention covers
the last minute of the whole cluster.

With --watch a terminal is updated in place, and a pipe or file receives one report after another. --json
prints one line per endpoint, with the time. An unreachable endpoint does not stop the command; Ctrl-C
does, with exit code 130.

Examples:
  titan status
  titan status --hot-keys
  titan status --endpoint a:7420,b:7420,c:7420 --watch
  titan status --watch --interval 10s --json >> status.ndjson
`;

/**
 * Each endpoint gets a client of its own, because a shared one rejects answers from nodes of
 * another cluster or of none. A failure is returned as the answer, unless `mustAnswer` is set or
 * the call's signal has fired.
 */
async function ask(
  endpoint: string,
  context: CommandContext,
  hotKeys: boolean,
  mustAnswer = false,
): Promise<StatusAnswer> {
  const { connect, call } = context;
  const client = await connect(endpoint);
  const contention = hotKeys ? "keys" : "collections";
  try {
    return { kind: "status", status: await client.status(endpoint, { ...call, contention }) };
  } catch (error) {
    if (mustAnswer || call.signal.aborted) throw error;
    const failure = withContainerAdvice(failureOf(error, [endpoint]), context.ports.env);
    return { kind: "no-status", endpoint, failure };
  } finally {
    await client.close().catch(() => {});
  }
}

/** Asks all endpoints at once, so that those that hang cost one timeout together. */
export function askAll(context: CommandContext, hotKeys = false): Promise<readonly StatusAnswer[]> {
  return Promise.all(context.endpoints.map((endpoint) => ask(endpoint, context, hotKeys)));
}

async function showStatus(context: CommandContext, hotKeys: boolean): Ending {
  const { endpoints, print } = context;
  let exitCode: ExitCode = EXIT.ok;
  for (const endpoint of endpoints) {
    // With one endpoint, its failure is the failure of the whole command.
    const answer = await ask(endpoint, context, hotKeys, endpoints.length === 1);
    if (answer.kind === "status") {
      await print.answer(answerJson(answer), (colors) =>
        statusText(answer.status, colors, hotKeys),
      );
      continue;
    }
    exitCode ||= answer.failure.exitCode;
    if (print.isJson) await print.json(answerJson(answer));
    else await print.failure(answer.failure);
  }
  return exitCode;
}

/** Goes on when an endpoint does not answer, since it may come back. */
async function watchStatus(context: CommandContext, intervalMs: number, hotKeys: boolean): Ending {
  const { call, ports, print } = context;
  const { streams } = print;
  for (let isFirst = true; ; isFirst = false) {
    const answers = await askAll(context, hotKeys);
    const atMs = ports.clock.wallMs();
    const textOf = (answer: StatusAnswer): string =>
      answer.kind === "status"
        ? print.render((colors) => statusText(answer.status, colors, hotKeys))
        : print.failureText(answer.failure);
    if (print.isJson) {
      const time = new Date(atMs).toISOString();
      for (const answer of answers) await print.json({ time, ...answerJson(answer) });
    } else if (streams.isTerminal && ports.env["TERM"] !== "dumb") {
      const head = `${formatTime(atMs)}, every ${formatDuration(intervalMs)}; press Ctrl-C to stop`;
      const text = [print.render(({ dim }) => `${dim(head)}\n`), ...answers.map(textOf)].join("\n");
      await streams.write(frameText(text, { isFirst, rows: ports.stdout.rows }));
    } else {
      const all = (kind: StatusAnswer["kind"]): string =>
        answers.flatMap((answer) => (answer.kind === kind ? textOf(answer) : [])).join("");
      await streams.write(`${isFirst ? "" : "\n"}${formatTime(atMs)}\n${all("status")}`);
      await streams.note(all("no-status"));
    }
    await sleep(ports.clock, intervalMs, call.signal);
  }
}

function answerJson(answer: StatusAnswer): object {
  return answer.kind === "status"
    ? { available: true, ...answer.status, contention: contentionJson(answer.status) }
    : { available: false, endpoint: answer.endpoint, error: answer.failure };
}

function statusText(status: NodeStatus, { dim }: Colors, hotKeys: boolean): string {
  const { store, limits, cluster, activity } = status;
  const most = limits === undefined ? "" : `, at most ${formatCount(limits.concurrentRequests)}`;
  const rows: Row[] = [
    ["node", `${status.nodeId} at ${status.endpoint}`],
    ["version", status.version],
    ["up for", formatDuration(status.uptimeMs)],
    ["requests", `${formatCount(status.requestsInFlight)} in flight${most}`],
  ];
  if (activity !== undefined) rows.push(...activityRows(activity));
  if (store !== undefined) rows.push(...storeRows(store));
  const { quorum, transactions } =
    cluster?.nodes.find(({ nodeId }) => nodeId === status.nodeId) ?? {};
  if (transactions !== undefined) rows.push(...transactionRows(transactions));
  if (quorum !== undefined) {
    const pending = `${counted(quorum.tombstones, "tombstone")}, ${counted(quorum.hints, "hint")}`;
    rows.push(["quorum", `${keyCount(quorum.keys)}, ${pending}`]);
  }
  if (cluster !== undefined) rows.push(...clusterRows(cluster));
  else rows.push(["cluster", "none: the node is starting, joining, or waiting for titan init"]);
  rows.push(...contentionRows(status, hotKeys));
  if (limits !== undefined) {
    const entry = `key ${formatCount(limits.keyBytes)} bytes; value ${formatSize(limits.valueBytes)}`;
    const batch = `${formatCount(limits.batchOperations)} operations, ${formatSize(limits.batchBytes)}`;
    rows.push(["limits", `${entry}; batch ${batch}`]);
  }
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, value]) => `${dim(name.padEnd(width))}  ${value}\n`).join("");
}

type Row = [name: string, value: string];

function activityRows(activity: NonNullable<NodeStatus["activity"]>): Row[] {
  const { reads, writes, cacheHits, cacheMisses, cacheBytes, residentBytes, memory } = activity;
  const rows: Row[] = [
    ["reads", callsText(reads)],
    ["writes", callsText(writes)],
    ["cache", `${shareText(cacheHits, cacheMisses, "hits")}, ${formatSize(cacheBytes)}`],
  ];
  if (residentBytes === 0) return rows;
  let text = `${formatSize(residentBytes)} resident`;
  if (memory !== undefined) {
    const { maxBytes, cachePercent, writeBytesPerSecond } = memory;
    text += ` of ${formatSize(maxBytes)}`;
    if (cachePercent < 100) text += `; caches reduced to ${cachePercent}%`;
    if (writeBytesPerSecond > 0) text += `; writes limited to ${formatSize(writeBytesPerSecond)}/s`;
  }
  return [...rows, ["memory", text]];
}

function transactionRows(
  status: NonNullable<ClusterStatus["nodes"][number]["transactions"]>,
): Row[] {
  const { committed, conflicts, failed, prepared, waitingCalls } = status;
  if (committed + conflicts + failed + prepared + waitingCalls === 0) return [];
  const totals = `${formatCount(committed)} committed, ${counted(conflicts, "conflict")}, ${formatCount(failed)} failed`;
  const now = `${formatCount(prepared)} prepared, ${counted(waitingCalls, "call")} waiting`;
  return [["transactions", `${totals}; ${now}`]];
}

function shareText(part: number, rest: number, what: string): string {
  return part + rest === 0 ? "no lookups" : `${((100 * part) / (part + rest)).toFixed(1)}% ${what}`;
}

function indexRows(index: DiskIndexStatus): Row[] {
  const { memoryBytes, maxMemoryBytes, filterNegatives, filterFalsePositives } = index;
  const levels = index.levels.flatMap(({ runs, bytes }, level) =>
    runs === 0 ? [] : `L${level} ${formatSize(bytes)} in ${counted(runs, "run")}`,
  );
  const backlog = formatSize(index.compactionBacklogBytes);
  return [
    ["index", `on disk; memory ${formatSize(memoryBytes)} of ${formatSize(maxMemoryBytes)}`],
    ["levels", levels.join(", ") || "no runs yet"],
    ["compaction", `${backlog} backlog, ${counted(index.writeStalls, "write stall")}`],
    ["block cache", shareText(index.cacheHits, index.cacheMisses, "hits")],
    ["filters", shareText(filterNegatives, filterFalsePositives, "of needless reads avoided")],
  ];
}

function callsText({ total, perSecond, failed, meanMs, p50Ms, p99Ms }: CallActivity): string {
  const all = `${formatCount(total)} in total`;
  if (perSecond === 0) return `none in the last minute; ${all}`;
  const short = (value: number): string => formatCount(Number(value.toPrecision(3)));
  const failures = failed > 0 ? `, ${formatCount(failed)} failed` : "";
  const latency = `mean ${short(meanMs)} ms, p50 ${short(p50Ms)} ms, p99 ${short(p99Ms)} ms`;
  return `${short(perSecond)}/s${failures}; ${latency}; ${all}`;
}

function storeRows(store: NonNullable<NodeStatus["store"]>): Row[] {
  const rows: Row[] = [
    ["keys", formatCount(store.keys)],
    ["data", `${formatSize(store.liveBytes)} live, ${formatSize(store.deadBytes)} dead`],
    ["data files", formatCount(store.dataFiles)],
    ["disk free", formatSize(store.diskFreeBytes)],
  ];
  if (store.index !== undefined) return [...rows, ...indexRows(store.index)];
  const { keyMemoryBytes: used, maxKeyMemoryBytes: most } = store;
  return [...rows, ["key memory", `${formatSize(used)} of ${formatSize(most)}`]];
}

function leadersText({ nodes, leaderPlacement }: ClusterStatus): string {
  const counts = nodes
    .filter(({ leads }) => leads > 0)
    .map(({ nodeId, leads, cpuPercent }) => {
      return `${leads} on ${nodeId}${cpuPercent === undefined ? "" : ` (CPU ${cpuPercent}%)`}`;
    });
  return [leaderPlacement === "load" ? "placed by load" : "placed evenly", ...counts].join(", ");
}

function clusterRows(cluster: ClusterStatus): Row[] {
  const { nodes, balancer, divergent } = cluster;
  const rows: Row[] = [["cluster", `${cluster.clusterId}, epoch ${cluster.epoch}`]];
  rows.push(...standbyRows(cluster));
  if (nodes.length !== 1) rows.push(["nodes", nodesText(cluster)]);
  rows.push(["shards", shardsText(cluster)]);
  const { length: degraded } = cluster.shards.filter(({ replicas }) =>
    replicas.some(({ voter, reachable }) => voter && !reachable),
  );
  if (degraded > 0) rows.push(["degraded", `${counted(degraded, "shard")} with a replica down`]);
  if (pendingShards(cluster) > 0) rows.push(["replicas", progressText(cluster)]);
  if (nodes.length > 1 && cluster.leaderPlacement) rows.push(["leaders", leadersText(cluster)]);
  rows.push(["balancer", balancer.paused ? "paused" : formatProgress(balancer) || "unknown"]);
  for (const work of balancer.blocked) rows.push(["WAITING", formatBlockedWork(work)]);
  rows.push(...backupRows(cluster));
  if (divergent.length > 0) {
    const places = divergent.map(({ shard, nodeId }) => `shard ${shard} on ${nodeId}`).join(", ");
    rows.push(["DIVERGED", `${places}: data differs from the majority`]);
  }
  for (const blocked of nodes.flatMap(({ transactions }) => transactions?.blocked ?? [])) {
    const what = `${counted(blocked.count, "transaction")} on shard ${blocked.shard}`;
    const age = formatDuration(blocked.oldestMs);
    rows.push(["BLOCKED", `${what} for ${age}, waiting for shard ${blocked.decidingShard}`]);
  }
  for (const { nodeId, troubles } of nodes) {
    for (const { meaning } of troubles) rows.push(["TROUBLE", `${nodeId}: ${meaning}`]);
  }
  return rows;
}

function standbyRows({ standby, promotion }: ClusterStatus): Row[] {
  if (promotion !== undefined) {
    const { at, moment, isPartial } = promotion;
    const from = moment === undefined ? "" : `, with the primary's moment ${moment}`;
    return [["promoted", `at ${at}${from}${isPartial ? "; PARTIAL" : ""}`]];
  }
  if (standby === undefined) return [];
  const { state, primaryClusterId, moment, lagMs = 0 } = standby;
  const of = primaryClusterId === undefined ? "" : ` of cluster ${primaryClusterId}`;
  const rows: Row[] = [["standby", `${state}; read-only copy${of}`]];
  const lag = `${formatDuration(lagMs)}, including any quorum keyspaces`;
  return moment === undefined ? rows : [...rows, ["moment", moment], ["lag", lag]];
}

function nodesText({ nodes }: ClusterStatus): string {
  const away = nodes.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId);
  const leaving = nodes.filter(({ state }) => state === "draining").map(({ nodeId }) => nodeId);
  return [
    nodes.map(({ nodeId }) => nodeId).join(", "),
    ...(away.length > 0 ? [`not reachable: ${away.join(", ")}`] : []),
    ...(leaving.length > 0 ? [`leaving: ${leaving.join(", ")}`] : []),
  ].join("; ");
}

function shardsText(cluster: ClusterStatus): string {
  const { shards, replicationFactor } = cluster;
  const orphans = shards.filter(({ leader }) => leader === undefined).map(({ shard }) => shard);
  const moving = shards.filter(({ move }) => move !== undefined).length;
  const parts = [`${shards.length} with ${counted(replicationFactor, "replica")}`];
  if (orphans.length > 0) parts.push(`without leader: ${orphans.join(", ")}`);
  if (moving > 0) parts.push(`${counted(moving, "replica")} moving`);
  return [...parts, ...splitNotes(cluster)].join("; ");
}
