/** Metrics that are updated when something happens. docs/reference/metrics.md lists all of them. */

import { Counter, Histogram, type Registry } from "@prometheus-io/client";
import type { Clock } from "@titan/platform";
import type { HostObserver } from "@titan/raft";
import type { KvErrorCode } from "../model/kv/kv-error.js";

const SECONDS = [
  0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];
const LOOP_PROBE_MS = 100;
/** These series start at zero, so that an alert sees the very first refusal as an increase. */
const REFUSALS: ReadonlySet<string> = new Set<KvErrorCode>([
  "UNAUTHENTICATED",
  "PERMISSION_DENIED",
  "QUOTA_EXCEEDED",
  "RATE_LIMITED",
  "OVERLOADED",
  "DISK_FULL",
  "INDEX_FULL",
]);

export function metricsIn(registry: Registry) {
  const registers = [registry];
  return {
    counter: (name: string, help: string, ...labelNames: string[]) =>
      new Counter({ name, help, labelNames, registers }),
    histogram: (name: string, help: string, ...labelNames: string[]) =>
      new Histogram({ name, help, labelNames, registers, buckets: SECONDS }),
  };
}

/** Both labels come from closed sets, so no client can add series. */
export function callMetrics(registry: Registry) {
  const { counter, histogram } = metricsIn(registry);
  const calls = counter("titan_calls_total", "Completed client calls.", "method", "code");
  const duration = histogram("titan_call_duration_seconds", "Time to answer a call.", "method");
  const refused = counter(
    "titan_calls_refused_total",
    "Calls refused by access control, a quota or a limit.",
    "code",
  );
  for (const code of REFUSALS) refused.inc({ code }, 0);
  return (method: string, code: string, ms: number | undefined): void => {
    calls.inc({ method, code });
    if (ms !== undefined) duration.observe({ method }, ms / 1000);
    if (REFUSALS.has(code)) refused.inc({ code });
  };
}

export function raftMetrics(registry: Registry): HostObserver {
  const { counter, histogram } = metricsIn(registry);
  const proposals = counter(
    "titan_raft_proposals_total",
    "Proposals made and applied on this node.",
  );
  const commit = histogram(
    "titan_raft_commit_duration_seconds",
    "Time from proposing a batch to having applied it.",
  );
  const read = histogram("titan_raft_read_duration_seconds", "Time to confirm a batch of reads.");
  const elections = counter("titan_raft_elections_won_total", "Times this node became a leader.");
  const transfers = counter(
    "titan_raft_transfers_received_total",
    "Elections that this node began because the leader handed over.",
  );
  /** The groups that are in a pre-vote. An election without a pre-vote is a leadership transfer. */
  const preVoting = new Set<number>();
  const snapshots = counter(
    "titan_raft_snapshots_total",
    "Snapshots that were sent, were restored or failed.",
    "event",
  );
  for (const event of ["sent", "restored", "failed"]) snapshots.inc({ event }, 0);
  const sent = counter("titan_raft_sent_bytes_total", "Raft messages sent.");
  const received = counter("titan_raft_received_bytes_total", "Raft messages received.");
  const dropped = counter("titan_raft_dropped_total", "Incoming Raft messages dropped.", "reason");
  const write = histogram("titan_log_write_duration_seconds", "Time to write and sync the log.");
  const written = counter("titan_log_written_bytes_total", "Entries written to the log.");
  const apply = histogram("titan_store_apply_duration_seconds", "Time to apply a batch.");
  return {
    onApplied: (_group, count, ms) => {
      proposals.inc(count);
      commit.observe(ms / 1000);
    },
    onReads: (_group, _count, ms) => read.observe(ms / 1000),
    onCommands: (_group, _count, ms) => apply.observe(ms / 1000),
    onWrite: ({ bytes, isSynced, ms }) => {
      written.inc(bytes);
      if (isSynced) write.observe(ms / 1000);
    },
    onFrameSent: (_to, bytes, isTaken) => sent.inc(isTaken ? bytes : 0),
    onFrameReceived: (_from, bytes) => received.inc(bytes),
    onDropped: (_from, reason) => dropped.inc({ reason }),
    onSnapshotFailed: () => snapshots.inc({ event: "failed" }),
    onGroupEvent: (group, event) => {
      if (event.type === "became") {
        if (event.role === "pre-candidate") preVoting.add(group);
        else if (!preVoting.delete(group) && event.role === "candidate") transfers.inc();
      }
      if (event.type === "became" && event.role === "leader") elections.inc();
      else if (event.type === "snapshot-sent") snapshots.inc({ event: "sent" });
      else if (event.type === "snapshot-restored") snapshots.inc({ event: "restored" });
    },
  };
}

/** @returns a function that stops the probing */
export function probeEventLoop(registry: Registry, clock: Clock): () => void {
  const { histogram } = metricsIn(registry);
  const delay = histogram("titan_event_loop_delay_seconds", "How late a 100 ms timer fires.");
  let cancel: () => void;
  const probe = (): void => {
    const dueMs = clock.monotonicMs() + LOOP_PROBE_MS;
    cancel = clock.schedule(LOOP_PROBE_MS, () => {
      delay.observe(Math.max(0, clock.monotonicMs() - dueMs) / 1000);
      probe();
    });
  };
  probe();
  return () => cancel();
}
