/**
 * Garbage-collects the tombstones of quorum keyspaces. It runs on the leader of the *meta group*, the
 * Raft group that stores the cluster map. A tombstone is removed only when no copy of a value that it
 * deleted can reach a replica any more. Its age does not prove that.
 *
 * A round *marks* the tombstones that all replicas have, *flushes* all hints and misplaced records to
 * their replicas, and *sweeps* (removes) the marked tombstones. Between those steps it sets a *fence*,
 * which makes nodes reject operations that began under an older map epoch. An interrupted round is
 * simply abandoned. See docs/internals/quorum-repair.md.
 */

import { type Random, randomHex, reasonOf } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { MapCommand } from "../../model/map/map-command.js";
import type { MapView } from "../../model/map/map-source.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import type { Task } from "./repair-calls.js";
import type { RepairContext } from "./repair-context.js";

export interface RepairMeta {
  readonly isLeader: boolean;
  readonly leader: number | undefined;
  change(command: MapCommand, scope: RequestScope): Promise<{ readonly epoch: number }>;
}

export interface CollectionStall {
  /** How long tombstones have waited for a round to complete. */
  readonly ms: number;
  /** The nodes that failed the last attempt; none if it only waited for a replica move. */
  readonly nodes: readonly number[];
}

interface CollectorDeps {
  readonly map: MapView;
  readonly meta: () => RepairMeta;
  readonly clock: Timers;
  readonly random: Random;
}

const CHANGE: RequestScope = { timeoutMs: 5_000 };

export class Collector {
  readonly #context: RepairContext;
  readonly #deps: CollectorDeps;
  #stall: { readonly sinceMs: number; readonly nodes: readonly number[] } | undefined;

  constructor(context: RepairContext, deps: CollectorDeps) {
    this.#context = context;
    this.#deps = deps;
  }

  get stall(): CollectionStall | undefined {
    const { clock, meta } = this.#deps;
    if (this.#stall === undefined || !meta().isLeader) return undefined;
    return { ms: Math.floor(clock.monotonicMs() - this.#stall.sinceMs), nodes: this.#stall.nodes };
  }

  /** Runs a round, and another for as long as a node has more tombstones than it could mark. */
  async run(): Promise<void> {
    const { meta } = this.#deps;
    for (let hasMore = true; hasMore;) {
      const map = this.#deps.map.current;
      hasMore = false;
      if (meta().isLeader && (await this.#hasTombstones(map))) {
        if (map.shards.some(({ move }) => move !== undefined)) return this.#noteStall([]);
        hasMore = await this.#round(map);
      }
      this.#stall = undefined;
    }
  }

  /** @throws if there are tombstones and a node does not respond, since a round could not complete */
  async #hasTombstones({ epoch }: ClusterMap): Promise<boolean> {
    let found = false;
    try {
      await this.#onEveryNode(async (node) => {
        if ((await this.#context.peers.call(node, epoch, { type: "adopt" })) > 0) found = true;
      });
    } catch (error) {
      if (found) throw error;
    }
    return found;
  }

  /** @returns whether a node met its limit of marks */
  async #round({ epoch }: ClusterMap): Promise<boolean> {
    const { peers, counters } = this.#context;
    const id = randomHex(this.#deps.random, 16);
    await this.#complete(epoch, { kind: "mark", id });
    // Operations that read a record before it was marked are rejected from here on.
    const first = await this.#fence(epoch);
    await this.#complete(first, { kind: "flush", id });
    // The second fence rejects delayed duplicates of the hints and records that were just flushed.
    const second = await this.#fence(first);
    await this.#onEveryNode((node) => peers.call(node, second, { type: "adopt" }));
    const hasMore = await this.#complete(second, { kind: "sweep", id });
    counters.collectionRounds += 1;
    return hasMore;
  }

  /** @throws if a move or another round has set a fence since `epoch` */
  async #fence(epoch: number): Promise<number> {
    const { map, meta } = this.#deps;
    const { epoch: ifEpoch, quorumFence = 0 } = map.current;
    if (quorumFence > epoch) {
      throw new KvError({
        code: "CLUSTER_STATE",
        message: "the cluster map changed during the round",
      });
    }
    return (await meta().change({ type: "fence-quorum", ifEpoch }, CHANGE)).epoch;
  }

  /** @returns whether a node has answered "more" */
  async #complete(epoch: number, task: Task): Promise<boolean> {
    let hasMore = false;
    await this.#onEveryNode(async (node) => {
      for (;;) {
        const answer = await this.#context.peers.call(node, epoch, { type: "task", task });
        if (answer === "more") hasMore = true;
        if (answer !== false) return;
        if (this.#deps.meta().isLeader) continue;
        throw new KvError({ code: "NOT_LEADER", message: "the meta group has another leader" });
      }
    });
    return hasMore;
  }

  async #onEveryNode(step: (node: number) => Promise<unknown>): Promise<void> {
    const { map } = this.#deps;
    const failures = new Map<number, string>();
    await Promise.all(
      presentNodes(map.current).map(({ number, id }) =>
        step(number).catch((error: unknown) => failures.set(number, `${id}: ${reasonOf(error)}`)),
      ),
    );
    if (failures.size === 0) return;
    this.#noteStall([...failures.keys()]);
    throw new KvError({ code: "CLUSTER_STATE", message: [...failures.values()].join("; ") });
  }

  #noteStall(nodes: readonly number[]): void {
    this.#stall = { sinceMs: this.#stall?.sinceMs ?? this.#deps.clock.monotonicMs(), nodes };
  }
}
