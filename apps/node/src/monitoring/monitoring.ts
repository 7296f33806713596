/**
 * Sets up the monitoring that the settings enable. The modules of disabled features are not loaded.
 */

import type { Clock } from "@titan/platform";
import type { HostObserver } from "@titan/raft";
import { CallMonitor, SlowLog } from "../calls/rpc/call-monitor.js";
import type { Spans } from "../calls/rpc/spans.js";
import { type Logger, loggerOf } from "../model/logger.js";
import type { Settings } from "../model/settings/settings.js";
import type { NodeTls } from "../security/tls/node-tls.js";
import type { HttpPort, Page } from "./http-port.js";
import { probePages, type WatchedParts } from "./probes.js";

const DEFAULT_SLOW_MS = 500;

export interface Monitoring {
  readonly httpAddress: string | undefined;
  readonly calls: CallMonitor;
  readonly raft: HostObserver;
  /** Adds parts of the node as they open. */
  watch(parts: WatchedParts): void;
  close(): Promise<void>;
}

interface MonitoringDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tls?: NodeTls | undefined;
}

/**
 * @returns undefined if the HTTP port, the slow log and tracing are all off
 * @throws NodeError `NODE_ADDRESS`
 */
export async function openMonitoring(
  { httpAddr, consoleAddr, slowCallThreshold, tracing, minFreeBytes, metricsNames }: Settings,
  deps: MonitoringDeps,
): Promise<Monitoring | undefined> {
  const { clock, logger } = deps;
  const hasHttp = httpAddr !== undefined;
  const slowMs = slowCallThreshold ?? (hasHttp || consoleAddr !== undefined ? DEFAULT_SLOW_MS : 0);
  if (!hasHttp && slowMs === 0 && !tracing) return undefined;
  const slowLog = slowMs === 0 ? undefined : new SlowLog(slowMs, clock, loggerOf(logger, "slow"));
  const spans = tracing ? await loadSpans(deps) : undefined;
  const metrics = hasHttp
    ? (await import("./node-metrics.js")).createNodeMetrics(clock, minFreeBytes)
    : undefined;
  const calls = new CallMonitor({ clock, count: metrics?.count, slowLog, spans });
  let parts: WatchedParts = { tls: deps.tls };
  let port: HttpPort | undefined;
  if (hasHttp && metrics !== undefined) {
    const pages = new Map<string, () => Page | Promise<Page>>([
      ["/metrics", () => metrics.page({ ...parts, calls, metricsNames })],
      ...probePages(() => parts),
    ]);
    const { openHttpPort } = await import("./http-port.js");
    port = await openHttpPort(httpAddr, { ...deps, pages }).catch((error: unknown) => {
      metrics.stop();
      throw error;
    });
    logger.info({ http: port.address }, "the HTTP port is open");
  }
  return {
    httpAddress: port?.address,
    calls,
    raft: calls.observer(metrics?.raft),
    watch: (more) => {
      parts = { ...parts, ...more };
      if (more.freeBytes !== undefined) void metrics?.disk.follow(more.freeBytes);
      if (more.cuts !== undefined) metrics?.cuts.follow(more.cuts);
      calls.nodeId = parts.nodeId ?? "";
    },
    close: async () => {
      metrics?.stop();
      await Promise.all([port?.close(), spans?.flush()]);
    },
  };
}

async function loadSpans({ clock, logger }: MonitoringDeps): Promise<Spans> {
  const spans = new (await import("../calls/rpc/spans.js")).Spans(clock, logger);
  if (!spans.hasProvider) {
    logger.warn(
      {},
      "--tracing records nothing until an OpenTelemetry SDK is registered: " +
        "load one with NODE_OPTIONS=--import, as @titan/node/docs/operate/monitoring.md shows, " +
        "and check that OTEL_SDK_DISABLED or OTEL_TRACES_EXPORTER does not turn it off",
    );
  }
  return spans;
}
