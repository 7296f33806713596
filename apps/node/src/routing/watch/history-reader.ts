/** Reads a shard's history at whichever replica answers, until one does. */

import { equalJitterMs } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../model/map/feature-level.js";
import type { Reservation } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import { waitFor } from "../../model/waiting.js";
import { isLockTimeout } from "../../shard/replica-errors.js";
import type { ShardHistory, ShardRange } from "../../shard/shard-replica.js";
import type { RoutingDeps } from "../attempts.js";
import type { ChangesCall } from "../peer-bodies.js";
import type { Tried } from "../shard-routes.js";
import { lastSplitOf } from "./lineage.js";

/** What a call takes beside its wait. */
const CALL_MS = 2_000;
/** A page ends with the revision that reaches 1 MiB. */
const PAGE_BYTES = 2 * 1024 * 1024;
const MEMORY_WAIT_MS = 60_000;
const BACKOFF = { baseMs: 20, maxMs: 500 };

export const NO_KEYS = { from: Uint8Array.of(0), to: Uint8Array.of(0) };

type Compacted = Extract<ShardHistory, { readonly type: "compacted" }>;

/** A shared request for a shard's current revision. */
interface Probe {
  readonly revision: Promise<number | "locked" | undefined>;
  /** Later callers need the next probe, since it must include what was written meanwhile. */
  hasBegun: boolean;
}

export class HistoryReader {
  readonly #deps: RoutingDeps;
  readonly #probes = new Map<number, Probe>();
  readonly #silentSinceMs = new Map<number, number>();
  readonly #splitListeners = new Set<() => void>();
  #shardCount = 0;

  constructor(deps: RoutingDeps) {
    this.#deps = deps;
  }

  /** It has every child of the shards whose answers have been returned. */
  get map(): ClusterMap {
    return this.#deps.view.map;
  }

  /** Calls `listener` when there may be new shards. @returns a function that unsubscribes */
  onSplit(listener: () => void): () => void {
    this.#splitListeners.add(listener);
    return () => this.#splitListeners.delete(listener);
  }

  /** Since when a shard has left the question for its revision unanswered, if it has. */
  silentSinceMs(shard: number): number | undefined {
    return this.#silentSinceMs.get(shard);
  }

  /**
   * A revision that includes whatever was acknowledged in `range` before the call, and every
   * split that the map shows.
   * @returns undefined when `signal` has fired
   */
  async now(shard: number, range: ShardRange, signal: AbortSignal): Promise<number | undefined> {
    for (let round = 0; !signal.aborted; round += 1) {
      const shared = await this.#probe(shard).revision;
      // Only older releases acknowledge a transaction while its keys are locked.
      const mayLag = featureLevelOf(this.#deps.view.map) < FEATURE_LEVELS.awaitedFinishes;
      const awaited = { shard, range: mayLag ? range : { ...range, ...NO_KEYS } };
      const revision = shared === "locked" ? await this.#askNow(awaited, signal) : shared;
      if (typeof revision === "number" && revision >= lastSplitOf(this.map, shard)) return revision;
      await this.#pause(round, signal);
    }
    return undefined;
  }

  /**
   * The changes after `from`, waiting up to `waitMs` for one; "compacted" if no replica has them.
   * @param memory is reserved for the answer; the caller resizes it
   * @returns undefined when `signal` has fired
   */
  async read(
    shard: number,
    from: number,
    waitMs: number,
    signal: AbortSignal,
    memory?: Reservation,
  ): Promise<ShardHistory | undefined> {
    const scope = { timeoutMs: waitMs + CALL_MS, signal };
    for (let round = 0; !signal.aborted; round += 1) {
      const turn = memory?.reserve(PAGE_BYTES, { timeoutMs: MEMORY_WAIT_MS, signal });
      if (turn !== undefined && (await Promise.allSettled([turn]))[0].status === "rejected") {
        await this.#pause(round, signal);
        continue;
      }
      // A split is no change, so a wait would not end at it, and its child waits for this answer.
      const isBeforeSplit = from < lastSplitOf(this.map, shard);
      const call = { shard, from, waitMs: isBeforeSplit ? 0 : waitMs };
      const answer = await this.#ask(call, scope, isBeforeSplit ? from + 1 : from);
      if (answer !== undefined) return answer;
      memory?.resize(0);
      await this.#pause(round, signal);
    }
    return undefined;
  }

  /** Each shard has at most one request in flight, and one waiting. */
  #probe(shard: number): Probe {
    const newest = this.#probes.get(shard);
    if (newest?.hasBegun === false) return newest;
    const ask = async (): Probe["revision"] => {
      await newest?.revision.catch(() => undefined);
      probe.hasBegun = true;
      const silent = this.#silentSinceMs;
      if (!silent.has(shard)) silent.set(shard, this.#deps.clock.monotonicMs());
      try {
        const revision = await this.#askNow({ shard });
        if (revision !== undefined) silent.delete(shard);
        return revision;
      } finally {
        if (this.#probes.get(shard) === probe) this.#probes.delete(shard);
      }
    };
    const probe: Probe = { hasBegun: false, revision: Promise.resolve().then(ask) };
    this.#probes.set(shard, probe);
    return probe;
  }

  async #askNow(of: Pick<ChangesCall, "shard" | "range">, signal?: AbortSignal): Probe["revision"] {
    try {
      const scope = { timeoutMs: CALL_MS, ...(signal && { signal }) };
      const answer = await this.#ask({ ...of, from: "now", waitMs: 0 }, scope);
      return answer?.type === "changes" ? answer.progress : undefined;
    } catch (error) {
      if (isLockTimeout(error)) return "locked";
      throw error;
    }
  }

  /**
   * Asks one replica after the other, each once.
   * @param atLeast the progress below which a replica lags, and has no news
   * @returns undefined when none has answered
   */
  async #ask(
    call: ChangesCall,
    scope: RequestScope,
    atLeast = 0,
  ): Promise<ShardHistory | undefined> {
    const { routes, access } = this.#deps;
    const tried: Tried = { nodes: new Set(), hint: undefined };
    let compacted: Compacted | undefined;
    for (;;) {
      const node = routes.any(call.shard, tried);
      if (node === undefined) return compacted;
      tried.nodes.add(node);
      try {
        const answer = await access.changes(node, call, scope);
        if (answer.type === "compacted") {
          // Another replica may remember more than one that was just started.
          if (compacted === undefined || compacted.oldest > answer.oldest) compacted = answer;
        } else if (answer.progress >= atLeast) {
          const { generation = 0 } = answer;
          if (generation >= this.map.shards.length) await this.#fetchMap(node, scope);
          this.#noteSplits();
          if (generation < this.map.shards.length) return answer;
        }
      } catch (error) {
        if (scope.signal?.aborted === true) return undefined;
        if (!(error instanceof KvError) || isLockTimeout(error)) throw error;
      }
    }
  }

  async #fetchMap(node: number, { signal }: RequestScope): Promise<void> {
    await this.#deps.view.fetchMap?.(node, { timeoutMs: CALL_MS, ...(signal && { signal }) });
  }

  #noteSplits(): void {
    const { length } = this.map.shards;
    if (length === this.#shardCount) return;
    this.#shardCount = length;
    for (const listener of this.#splitListeners) listener();
  }

  #pause(round: number, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    return waitFor(clock, equalJitterMs(random, round + 1, BACKOFF), signal);
  }
}
