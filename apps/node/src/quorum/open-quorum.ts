/** Connects the quorum data plane to the node's disk and log. */

import type { NodeReport } from "../cluster/control/node-report.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import { toKvError } from "../model/kv/engine-failure.js";
import { KvError } from "../model/kv/kv-error.js";
import { type Logger, loggerOf } from "../model/logger.js";
import type { Settings } from "../model/settings/settings.js";
import { sleep } from "../model/waiting.js";
import { progressLogger } from "../wiring/index-mode.js";
import type { NodeData } from "../wiring/open-data.js";
import type { QuorumRepair } from "./repair/quorum-repair.js";
import { Quorum } from "./replication/quorum.js";
import type { QuorumDeps } from "./replication/quorum-parts.js";
import { openQuorumEngine } from "./replication/synced-store.js";

interface QuorumSetup {
  readonly settings: Settings;
  readonly data: NodeData;
  readonly logger: Logger;
  readonly failure: StoreFailure;
}

type Shared = Pick<
  QuorumDeps,
  "self" | "map" | "calls" | "clock" | "clusterClock" | "admit" | "refusal" | "onRequest"
>;

const REOPEN_PAUSE_MS = 2_000;
const LOG_INTERVAL_MS = 30_000;

export function openQuorum(setup: QuorumSetup, shared: Shared): Quorum {
  const { settings, data, failure } = setup;
  const { directory, ports } = data;
  const { clock } = shared;
  const logger = loggerOf(setup.logger, "store");
  const nextLogMs = new Map<string, number>();
  const report = (message: string, error?: unknown): void => {
    failure.failBy(error);
    if (clock.monotonicMs() < (nextLogMs.get(message) ?? -Infinity)) return;
    nextLogMs.set(message, clock.monotonicMs() + LOG_INTERVAL_MS);
    logger.warn({ error }, message);
  };
  const quorum: Quorum = new Quorum({
    ...shared,
    settings,
    random: ports.random,
    openEngine: engineOpener(
      { ...setup, logger },
      report,
      () => (quorum.stats.damagedRecords += 1),
    ),
    saveMap: (map) => directory.writeMap(map),
    onWriteFailed: (error) => report("the quorum store could not be written", error),
  });
  quorum.store.onDamage(() =>
    report("a damaged quorum record was removed; the other replicas will restore it"),
  );
  return quorum;
}

function engineOpener(
  { data, failure, logger }: QuorumSetup,
  report: (message: string, error: unknown) => void,
  countDamage: () => void,
): QuorumDeps["openEngine"] {
  const { directory, ports, shard } = data;
  const { clock } = ports;
  let openedMs: number | undefined;
  const onSalvaged = (damage: unknown): void => {
    countDamage();
    report(
      "the quorum store was damaged and has been salvaged; the other replicas will refill it, but writes and deletes that only this node had may be lost",
      damage,
    );
    // The hash trees and counts of this process include the lost records, so repair would miss them.
    if (openedMs !== undefined)
      failure.fail(
        damage,
        "the quorum store's index and data are damaged",
        "the other replicas will restore what they have",
      );
  };
  let failedOpen: { readonly error: KvError; readonly untilMs: number } | undefined;
  return async (reopen) => {
    if (failedOpen !== undefined && clock.monotonicMs() < failedOpen.untilMs)
      throw failedOpen.error;
    const pauseMs = (openedMs ?? -Infinity) + REOPEN_PAUSE_MS - clock.monotonicMs();
    if (pauseMs > 0) await sleep(clock, pauseMs);
    const store = {
      ...shard.store,
      onOpenProgress: progressLogger(clock, logger, { store: "quorum" }),
      onIndexDamage(error: unknown) {
        report("the index of the quorum store is damaged and is being rebuilt", error);
        reopen();
      },
    };
    try {
      const engine = await openQuorumEngine(
        directory.quorumPath,
        { ...shard, store },
        ports,
        onSalvaged,
      );
      openedMs = clock.monotonicMs();
      return engine;
    } catch (cause) {
      const message = "the quorum store could not be opened";
      report(message, cause);
      const error = new KvError(
        { code: toKvError(cause)?.code ?? "NOT_SERVING", message },
        { cause },
      );
      failedOpen = {
        error,
        untilMs: failure.hasFailed ? Infinity : clock.monotonicMs() + REOPEN_PAUSE_MS,
      };
      throw error;
    }
  };
}

export function quorumReportOf(
  { parts, store, hints, stats }: Quorum,
  repair: QuorumRepair,
): NodeReport["quorum"] {
  if (parts.map.current.quorumFence === undefined) return undefined;
  const { records, tombstones, sinceComparedMs, intervalMs } = repair.stats;
  return {
    storeOpen: store.isOpen,
    keys: Math.max(0, records - tombstones),
    tombstones: Math.max(0, tombstones),
    hints: Math.max(0, hints.count),
    hintBytes: Math.max(0, hints.bytes),
    maxHintBytes: hints.maxBytes,
    damagedRecords: stats.damagedRecords,
    comparisonOverdueMs: Math.max(0, Math.floor(sinceComparedMs - intervalMs)),
    collectionStalledMs: Math.floor(repair.stall?.ms ?? 0),
  };
}
