/**
 * The leader of the meta group removes a dropped keyspace from the map once no shard has keys of
 * it. A router with an older map may still have a write under way. So two looks, further apart than
 * a call may take, must find all nodes at the current map, all shards led, and no keys.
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

/** The least time between looks, in which the leaders remove the keys that they have. */
const LEAST_LOOK_MS = 60_000;
/** This long after a call's deadline, whatever it wrote is visible. */
const SLACK_MS = 10_000;
const CHANGE: RequestScope = { timeoutMs: 5_000 };

export class DroppedKeyspaces {
  readonly #deps: DroppedKeyspacesDeps;
  /** The keyspaces that the last look found empty. */
  #empty: ReadonlySet<number> = new Set();
  readonly #loop: BackgroundLoop<void>;
  readonly #lookMs: number;

  constructor(deps: DroppedKeyspacesDeps) {
    this.#deps = deps;
    this.#lookMs = Math.max(LEAST_LOOK_MS, deps.longestCallMs + SLACK_MS);
    const look = () =>
      this.#look().catch((error: unknown) => {
        // A KvError means that the lead or the majority is lost, and the next leader looks again.
        if (error instanceof KvError) return;
        deps.logger.warn({ error }, "could not remove a dropped keyspace from the cluster map");
      });
    this.#loop = new BackgroundLoop(deps.clock, look, () => this.#lookMs);
  }

  start(): void {
    this.#loop.runIn(this.#lookMs);
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #look(): Promise<void> {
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

/** Dropped keyspaces of which no leader has keys; none while anything is not known. */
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
