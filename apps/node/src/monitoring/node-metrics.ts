/** All metrics of one node. This file and @prometheus-io/client are loaded only with `--http-addr`. */

import { Registry } from "@prometheus-io/client";
import type { Clock } from "@titan/platform";
import type { CallMonitor } from "../calls/rpc/call-monitor.js";
import { VERSION } from "../model/version.js";
import { declareCluster, declareQuotas, quotasOf } from "./cluster-metrics.js";
import { contentionMetrics } from "./contention-metrics.js";
import { cutMetrics } from "./cut-metrics.js";
import { callMetrics, probeEventLoop, raftMetrics } from "./event-metrics.js";
import type { Page } from "./http-port.js";
import { readiness, type WatchedParts } from "./probes.js";
import { declareQuorum } from "./quorum-metrics.js";
import { Sampler } from "./sampler.js";
import { declareSnapshots } from "./snapshot-metrics.js";
import { standbyMetrics } from "./standby-metrics.js";
import { declareTransactions } from "./transaction-metrics.js";

type Watched = WatchedParts & { readonly calls: CallMonitor; readonly metricsNames?: boolean };

/** The page takes no token, so it shows no name that access control keeps from such a caller. */
function hidesNames({ cluster, metricsNames }: Watched): boolean {
  return metricsNames !== true && cluster?.map.current.access?.mode === "on";
}

/**
 * A page is cached for this multiple of its rendering time, so scrapes use at most 10 % of the
 * time.
 */
const REUSE_FACTOR = 9;
const MAX_REUSE_MS = 1_000;

/** @param reserveBytes the value of `--min-free-bytes` */
export function createNodeMetrics(clock: Clock, reserveBytes: number) {
  const registry = new Registry();
  const node = new Sampler<Watched>(registry);
  declareNode(node);
  declareTls(node);
  declareProcess(node);
  const disk = new DiskSpace(clock);
  declareDisk(node, disk, reserveBytes);
  const stopProbe = probeEventLoop(registry, clock);
  const cluster = node.part((parts) => parts.cluster);
  declareCluster(cluster);
  declareQuotas(node.part((parts) => parts.cluster && quotasOf(parts.cluster, hidesNames(parts))));
  declareQuorum(cluster);
  declareTransactions(cluster);
  declareSnapshots(node.part(({ leases }) => leases));
  const cuts = cutMetrics(node, registry);
  const sampleStandby = standbyMetrics(registry);
  const sampleContention = contentionMetrics(registry);
  let body = Promise.resolve("");
  let reuseUntilMs = -Infinity;
  const render = async (watched: Watched): Promise<string> => {
    const reading = sampleStandby(watched);
    if (reading !== undefined) await reading;
    if (watched.hotSpots !== undefined)
      sampleContention(await watched.hotSpots(), hidesNames(watched));
    const startMs = clock.monotonicMs();
    node.sample(watched);
    const text = await registry.metrics();
    const endMs = clock.monotonicMs();
    reuseUntilMs = endMs + Math.min(MAX_REUSE_MS, REUSE_FACTOR * (endMs - startMs));
    return text;
  };
  return {
    registry,
    count: callMetrics(registry),
    raft: raftMetrics(registry),
    disk,
    cuts,
    stop: (): void => {
      stopProbe();
      disk.stop();
    },
    page: async (watched: Watched): Promise<Page> => {
      if (clock.monotonicMs() >= reuseUntilMs) body = render(watched);
      return { status: 200, body: await body, contentType: registry.contentType };
    },
  };
}

function declareNode(add: Sampler<Watched>): void {
  add.by("version", "titan_build_info", "Always 1; names the release.", () => [[VERSION, 1]]);
  add.by("node", "titan_node_info", "Always 1; names the node.", ({ calls }) =>
    calls.nodeId === "" ? [] : [[calls.nodeId, 1]],
  );
  add.one("titan_ready", "1 if /readyz succeeds.", (parts) => readiness(parts).status === 200);
  add.one(
    "titan_calls_in_flight",
    "Calls in flight.",
    ({ calls }) => calls.open.unary + calls.open.scan,
  );
  add.one(
    "titan_connections",
    "Open connections to the gRPC port.",
    ({ server }) => server?.connections.open,
  );
  add.one(
    "titan_direct_connections",
    "Of those, the direct connections of SDK clients.",
    ({ server }) => server?.connections.direct,
  );
  add.one(
    "titan_connections_accepted_total",
    "Connections that the gRPC port has accepted.",
    ({ server }) => server?.connections.accepted,
  );
  add.one("titan_watches", "Open watches.", ({ calls }) => calls.open.watch);
  add.one("titan_slow_calls_total", "Slow calls.", ({ calls }) => calls.deps.slowLog?.total);
  add.one("titan_log_size_bytes", "Size of the log's files.", ({ log }) => log?.stats().fileBytes);
  add.one(
    "titan_log_queued_bytes",
    "Entries waiting for the disk.",
    ({ log }) => log?.stats().queuedBytes,
  );
  add.one(
    "titan_log_pending_write_seconds",
    "Age of the write in flight.",
    ({ log }) => log && log.stats().pendingWriteMs / 1000,
  );
}

function declareDisk(add: Sampler<Watched>, disk: DiskSpace, reserveBytes: number): void {
  add.one("titan_disk_free_bytes", "Free space for the data directory.", () => disk.freeBytes);
  add.one("titan_disk_reserve_bytes", "The watermark, --min-free-bytes.", () => reserveBytes);
  add.one(
    "titan_disk_full",
    "1 while this node is short of disk space.",
    ({ cluster }) => cluster?.host.status().isShortOfSpace,
  );
}

function declareTls(add: Sampler<Watched>): void {
  add.by(
    "certificate",
    "titan_certificate_expiry_timestamp_seconds",
    "When the certificate of the node, or of its CA, expires, in Unix time.",
    ({ tls }) => {
      const { certificateExpiresAtMs: node, caExpiresAtMs: ca } = tls?.stats() ?? {};
      return Object.entries({ node, ca }).map(([name, ms]) => [name, ms && ms / 1000]);
    },
  );
  add.one(
    "titan_tls_reload_failing",
    "1 if the TLS files on disk cannot be used.",
    ({ tls }) => tls?.stats().isReloadFailing,
  );
  add.one(
    "titan_tls_refused_connections_total",
    "Connections that TLS refused.",
    ({ tls }) => tls?.stats().refusedConnections,
  );
}

function declareProcess(add: Sampler<Watched>): void {
  add.one(
    "titan_process_start_time_seconds",
    "When the process started, in Unix time.",
    () => performance.timeOrigin / 1000,
  );
  add.one("titan_process_cpu_seconds_total", "User and system CPU time.", () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  });
  add.one("titan_process_resident_memory_bytes", "Resident set.", () => process.memoryUsage.rss());
  add.one("titan_process_heap_used_bytes", "Heap in use.", () => process.memoryUsage().heapUsed);
  add.one(
    "titan_event_loop_busy_seconds_total",
    "Time that the event loop was not idle.",
    () => performance.eventLoopUtilization().active / 1000,
  );
}

const READ_EVERY_MS = 2_000;

/** Reads the free disk space in the background, so that a disk that hangs cannot hang a scrape. */
class DiskSpace {
  /** Undefined before the first reading, and after one that failed. */
  freeBytes: number | undefined;
  readonly #clock: Clock;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Keeps reading until stopped. Never rejects. */
  async follow(read: () => Promise<number>): Promise<void> {
    const bytes = await read().catch(() => undefined);
    this.freeBytes = bytes && Math.min(bytes, Number.MAX_SAFE_INTEGER);
    if (this.#isStopped) return;
    this.#cancel = this.#clock.schedule(READ_EVERY_MS, () => void this.follow(read));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
