/** How long nodes wait for each other. */
import type { z } from "zod";
import { duration, setting, yesOrNo } from "./value-types.js";

const TICK_MS = 50;
const DEFAULT_ELECTION_MS = 500;
/** A Raft group quiesces after it has been idle for this many election timeouts. */
const QUIESCE_ELECTIONS = 10;

function ticks(minMs: number, maxMs: number) {
  const problem = `expected a multiple of ${TICK_MS}ms`;
  return duration(minMs, maxMs).refine((value) => value % TICK_MS === 0, problem);
}

export const TIMING_SETTINGS = {
  heartbeatInterval: setting(
    ticks(TICK_MS, 6_000).default(100),
    "TIME",
    "Interval between a leader's heartbeats. Set it to about the longest round-trip time between nodes.",
  ),
  electionTimeout: setting(
    ticks(DEFAULT_ELECTION_MS, 30_000).default(DEFAULT_ELECTION_MS),
    "TIME",
    "Followers start an election after one to two times this period without contact from the leader. Set it to about ten round trips, and at least five heartbeat intervals. Other timeouts between nodes scale with it.",
  ),
  probeInterval: setting(
    duration(100, 60_000).optional(),
    "TIME",
    "Interval at which the failure detector probes one other node. Set it to at least five round trips. [default: 1s, or half of --election-timeout if that is longer]",
  ),
  suspicionTimeout: setting(
    duration(100, 3_600_000).optional(),
    "TIME",
    "Time for which a node stays suspect before it is reported dead. [default: five probe intervals]",
  ),
  trustClock: setting(
    yesOrNo().default(false),
    "",
    "After a reboot, take the time from this machine's clock if no other node responds. A lone node then accepts writes with a TTL and knows what has expired, but a wrong clock expires keys at the wrong time.",
  ),
};

type Timing = Omit<z.output<z.ZodObject<typeof TIMING_SETTINGS>>, "trustClock"> & {
  readonly requestTimeout: number;
};

export function timingConflict(settings: Timing): string | undefined {
  const { heartbeatInterval, electionTimeout, requestTimeout } = settings;
  if (electionTimeout < 5 * heartbeatInterval) {
    return (
      `--election-timeout (${electionTimeout}ms) must be at least five times ` +
      `--heartbeat-interval (${heartbeatInterval}ms), or late heartbeats would start elections`
    );
  }
  if (electionTimeout > DEFAULT_ELECTION_MS && requestTimeout < 2 * electionTimeout) {
    return (
      `--request-timeout (${requestTimeout}ms) must be at least twice ` +
      `--election-timeout (${electionTimeout}ms), or requests would time out during an election`
    );
  }
  const { probeIntervalMs, suspicionTimeoutMs } = probeTimingOf(settings);
  if (suspicionTimeoutMs < probeIntervalMs) {
    return (
      `--suspicion-timeout (${suspicionTimeoutMs}ms) must be at least ` +
      `--probe-interval (${probeIntervalMs}ms), or a suspect node would have no time to respond`
    );
  }
  return undefined;
}

export function probeTimingOf({ probeInterval, suspicionTimeout, electionTimeout }: Timing) {
  const probeIntervalMs = probeInterval ?? askTimeoutOf(electionTimeout);
  return { probeIntervalMs, suspicionTimeoutMs: suspicionTimeout ?? 5 * probeIntervalMs };
}

/** How long a peer may take to answer a simple question. */
export function askTimeoutOf(electionMs: number): number {
  return Math.max(1_000, electionMs / 2);
}

export function raftTicksOf(settings: Timing) {
  const electionTicks = settings.electionTimeout / TICK_MS;
  return {
    tickMs: TICK_MS,
    electionTicks,
    heartbeatTicks: settings.heartbeatInterval / TICK_MS,
    quiesceTicks: QUIESCE_ELECTIONS * electionTicks,
  };
}

/**
 * Returns the timeouts of connections between nodes: two election timeouts, but no less than the
 * transport's defaults.
 */
export function linkTimeoutsOf(electionMs: number) {
  return {
    handshakeTimeoutMs: Math.max(5_000, 2 * electionMs),
    // Keep-alives stay one second apart, since peers may have other settings.
    maxSilentKeepAlives: Math.max(4, Math.ceil((2 * electionMs) / 1_000)),
  };
}
