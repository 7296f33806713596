/**
 * The meta group's leader removes a dropped keyspace from the map once no shard has keys in it.
 *
 * A node with an older map may still have a write in flight. Two polls, further apart than the
 * longest call, must therefore both find that every node has the current map, every shard has a
 * leader, and no keys remain.
 */

import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { MapCommand } from "../../model/map/map-command.js";
import type { RequestScope } from "../../model/request-scope.js";
import { BackgroundLoop } from "../../model/waiting.js";
import type { NodeReport } from "./node-report.js";
import type { WorkerDeps } from "./worker-deps.js";

interface DroppedKeyspacesDeps extends Pick<WorkerDeps, "map" | "clock"> {
  readonly meta: {
    readonly isLeader: boolean;
    change(command: MapCommand, scope: RequestScope): Promise<unknown>;
  };
  readonly reports: { all(): Promise<ReadonlyMap<number, NodeReport>> };
  readonly logger: Pick<Logger, "warn">;
  /** The longest that a call may take: `requestTimeout`, which should be the same on all nodes. */
  readonly longestCallMs: number;
}

/**
 * The minimum time between polls. Meanwhile, the shards' leaders delete the keyspace's remaining
 * keys.
 */
const MIN_POLL_MS = 60_000;
/** A call's writes are visible at most this long after its deadline. */
const SLACK_MS = 10_000;
const CHANGE: RequestScope = { timeoutMs: 5_000 };

export class DroppedKeyspaces {
  readonly #deps: DroppedKeyspacesDeps;
  /** The keyspaces that the last poll found empty. */
  #empty: ReadonlySet<number> = new Set();
  readonly #loop: BackgroundLoop<void>;
  readonly #pollMs: number;

  constructor(deps: DroppedKeyspacesDeps) {
    this.#deps = deps;
    this.#pollMs = Math.max(MIN_POLL_MS, deps.longestCallMs + SLACK_MS);
    const poll = () =>
      this.#poll().catch((error: unknown) => {
        // A KvError means that leadership or the majority was lost. The next leader will check
        // again.
        if (error instanceof KvError) return;
        deps.logger.warn({ error }, "could not remove a dropped keyspace from the cluster map");
      });
    this.#loop = new BackgroundLoop(deps.clock, poll, () => this.#pollMs);
  }

  start(): void {
    this.#loop.runIn(this.#pollMs);
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #poll(): Promise<void> {
    const { map, meta, reports } = this.#deps;
    const before = this.#empty;
    this.#empty = new Set();
    if (!meta.isLeader || map.current.droppedKeyspaces.length === 0) return;
    const { current } = map;
    const empty = emptyKeyspaces(current, await reports.all());
    if (this.#loop.isStopped) return;
    this.#empty = new Set(empty);
    for (const keyspace of empty) {
      if (before.has(keyspace))
        await meta.change({ type: "finish-drop-keyspace", keyspace }, CHANGE);
    }
  }
}

/**
 * The dropped keyspaces in which no leader has keys. Empty if any report is missing or outdated.
 */
export function emptyKeyspaces(
  map: ClusterMap,
  reports: ReadonlyMap<number, NodeReport>,
): readonly number[] {
  const present = presentNodes(map);
  if (present.some(({ number }) => (reports.get(number)?.epoch ?? -1) < map.epoch)) return [];
  const all = [...reports.values()];
  const led = new Set(
    all
      .flatMap(({ shards }) => shards.filter(({ role }) => role === "leader"))
      .map(({ shard }) => shard),
  );
  if (map.shards.some(({ shard }) => !led.has(shard))) return [];
  const full = new Set(all.flatMap(({ fullKeyspaces }) => fullKeyspaces));
  return map.droppedKeyspaces.filter((keyspace) => !full.has(keyspace));
}
