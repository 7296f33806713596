/** Opens the quorum store, its replication and its repair. */

import type { BitcaskEvent } from "@titan/bitcask";
import { toKvError } from "../model/kv/engine-failure.js";
import { KvError } from "../model/kv/kv-error.js";
import { type Logger, loggerOf } from "../model/logger.js";
import type { MapView } from "../model/map/map-source.js";
import type { MemoryPlan } from "../model/settings/memory-settings.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import { sleep } from "../model/waiting.js";
import { toKvLimits } from "../routing/open-routing.js";
import type { QuorumKeyspaces } from "../routing/quorum-keyspaces.js";
import type { ShardOptions } from "../shard/shard-options.js";
import { progressLogger } from "../shard/store/open-progress.js";
import type { RepairMeta } from "./repair/collector.js";
import { QuorumRepair } from "./repair/quorum-repair.js";
import { Quorum } from "./replication/quorum.js";
import type { QuorumDeps } from "./replication/quorum-parts.js";
import { QuorumReplication } from "./replication/quorum-replication.js";
import { openQuorumEngine } from "./replication/synced-store.js";
import { VersionedCalls } from "./replication/versioned-calls.js";

interface QuorumSetup {
  readonly settings: Settings;
  readonly data: {
    readonly directory: { readonly quorumPath: string; writeMap: QuorumDeps["saveMap"] };
    readonly ports: StorePorts;
    readonly shard: ShardOptions;
    readonly memory: MemoryPlan;
  };
  readonly logger: Logger;
  readonly failure: {
    readonly hasFailed: boolean;
    fail(cause: unknown, what: string, outlook: string): void;
    failBy(error: unknown): void;
  };
}

type Shared = Pick<
  QuorumDeps,
  | ("self" | "map" | "calls" | "clock" | "clusterClock" | "admit" | "refusal" | "onRequest")
  | ("watchWrite" | "isBlocked")
> & { readonly map: MapView; readonly meta: () => RepairMeta };

export interface OpenQuorum {
  readonly quorum: Quorum;
  readonly repair: QuorumRepair;
  readonly quorumKeyspaces: QuorumKeyspaces;
}

const REOPEN_PAUSE_MS = 2_000;
const LOG_INTERVAL_MS = 30_000;

export function openQuorum(setup: QuorumSetup, shared: Shared): OpenQuorum {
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
  const repair = new QuorumRepair({
    ...shared,
    quorum,
    isReachable: (node) => shared.calls.isReachable(node),
    random: ports.random,
    logger: loggerOf(setup.logger, "integrity"),
    intervalMs: settings.repairInterval,
    maxMarkedBytes: data.memory.bufferBytes,
  });
  const limits = toKvLimits(settings);
  const versioned = new VersionedCalls(quorum.parts, limits);
  const replication = new QuorumReplication(quorum.parts, versioned, limits);
  const has = (keyspace: number): boolean => quorum.placement.keyspace(keyspace) !== undefined;
  return { quorum, repair, quorumKeyspaces: { has, replication, versioned } };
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
      onEvent(event: BitcaskEvent) {
        if (event.type !== "index-damaged") return;
        report("the index of the quorum store is damaged and is being rebuilt", event.error);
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
