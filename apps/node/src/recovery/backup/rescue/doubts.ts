/**
 * Lists the transactions that may be only partly present in a *rescue*, a backup of the surviving
 * replicas after a majority was lost. It combines the *traces*, which say what each shard knows of such
 * a transaction. Where the transactions cannot be listed, it reports whole shards as doubtful ranges.
 */

import { type DoubtfulRange, type DoubtfulTransaction, WriteState } from "@titan/proto";
import { toMapKey } from "../../../model/kv/keyspace.js";
import { formatToken } from "../../../model/map/shard-layout.js";
import {
  type Findings,
  listedBytes,
  MAX_LISTED_BYTES,
  type Trace,
} from "../../../shard/rescue/rescue-types.js";
import type { DependencyCheck } from "./dependency-check.js";

const { APPLIED, MISSING, UNSPECIFIED: UNKNOWN } = WriteState;

/** The traces of one transaction, by shard. */
type Traces = Map<number, Trace>;

export class Doubts {
  readonly #check: DependencyCheck;
  /** The shards that may lack parts of transactions that are not listed. */
  readonly #behind = new Set<number>();
  /** The shards that may have the other parts. */
  readonly #ahead = new Set<number>();
  readonly #byId = new Map<string, Traces>();

  constructor(check: DependencyCheck, findings: ReadonlyMap<number, Findings>) {
    this.#check = check;
    for (const [shard, { traces, unexplained }] of findings) {
      for (const other of [...unexplained, ...check.laggingAncestorsOf(shard)]) {
        const isAhead = check.dependencyOf(shard, other) > check.revisionOf(other);
        // Otherwise a prepared part could not be described, which matters only beside a later doubt.
        if (isAhead) this.#addRanges(other, shard);
        else if (check.dependencyOf(other, shard) > check.revisionOf(shard)) {
          this.#addRanges(shard, other);
        }
      }
      for (const trace of traces) {
        this.#byId.getOrInsertComputed(toMapKey(trace.id), () => new Map()).set(shard, trace);
      }
    }
    const { layout, surveys } = check;
    // If a child shard is lost, any other shard is in doubt, since the child's ancestors may have
    // written its keys in transactions with that shard.
    for (const child of layout.order.filter((one) => one >= layout.foundingCount)) {
      if (!surveys.has(child)) for (const shard of surveys.keys()) this.#addRanges(child, shard);
    }
  }

  list(): { transactions: DoubtfulTransaction[]; ranges: DoubtfulRange[] } {
    const all = [...this.#byId.values()].flatMap((traces) => this.#describe(traces) ?? []);
    const transactions: DoubtfulTransaction[] = [];
    let bytes = 0;
    for (const one of all) {
      bytes += listedBytes(one.keys.map(({ key }) => key));
      if (bytes <= MAX_LISTED_BYTES) transactions.push(one);
      else {
        for (const { key, state } of one.keys) {
          (state === APPLIED ? this.#ahead : this.#behind).add(this.#check.layout.shardOf(key));
        }
      }
    }
    const ranges = [...this.#ranges(this.#behind, MISSING), ...this.#ranges(this.#ahead, APPLIED)];
    return { transactions, ranges };
  }

  #addRanges(behind: number, ahead: number): void {
    const { layout } = this.#check;
    // The map does not say which tokens a newer shard has.
    for (const shard of behind < layout.count ? [behind] : layout.order) this.#behind.add(shard);
    this.#ahead.add(ahead);
  }

  #ranges(shards: ReadonlySet<number>, state: WriteState): DoubtfulRange[] {
    const check = this.#check;
    const ordered = check.layout.order.filter((shard) => shards.has(shard));
    return ordered.map((shard) => {
      const { start, end } = check.layout.rangeOf(shard);
      const range = { shard, startToken: formatToken(start), endToken: formatToken(end), state };
      if (state !== MISSING || !check.surveys.has(shard)) return range;
      const needed = [...check.surveys.keys()].map((other) => check.dependencyOf(other, shard));
      return { ...range, lostEntries: Math.max(0, Math.max(...needed) - check.revisionOf(shard)) };
    });
  }

  /** @returns undefined if the pins have all of the transaction, or none of it */
  #describe(traces: Traces): DoubtfulTransaction | undefined {
    const all = [...traces];
    const furthest =
      all.find(([, { step }]) => step === "decided") ??
      all.find(([, { step }]) => step === "finished") ??
      all[0];
    if (furthest === undefined) return undefined;
    const [shard, trace] = furthest;
    const stateOn =
      trace.step === "decided"
        ? this.#afterDecision(shard, trace)
        : this.#withoutDecision(shard, trace, traces);
    if (stateOn === undefined) return undefined;
    const listed = trace.hasAllKeys ? trace.keys : all.flatMap(([, { keys }]) => keys);
    const keys = [...new Map(listed.map((key) => [toMapKey(key), key])).values()].map((key) => {
      const owner = this.#check.layout.shardOf(key);
      return { key, state: this.#check.surveys.has(owner) ? stateOn(owner) : MISSING };
    });
    const isAbsent = trace.hasAllKeys && keys.every(({ state }) => state === MISSING);
    if (isAbsent || keys.length === 0) return undefined;
    return { id: trace.id, keyspaceId: trace.keyspace, keys, hasAllKeys: trace.hasAllKeys };
  }

  #afterDecision(home: number, { participants }: Trace): (shard: number) => WriteState {
    const check = this.#check;
    const hasNewerShards = participants.some(({ shard }) => shard >= check.layout.count);
    return (shard) => {
      const part = participants.find((one) => one.shard === shard);
      // A shard that was not a participant either inherited the key in a later split, or has not
      // yet passed it on in one.
      if (part === undefined) return shard !== home && hasNewerShards ? MISSING : APPLIED;
      if (part.ticket > check.revisionOf(shard)) return MISSING;
      const isPrepared = check.surveys
        .get(shard)
        ?.prepared.some((one) => one.ticket === part.ticket);
      return isPrepared && check.verdictOf(home, part) === "forgotten" ? MISSING : APPLIED;
    };
  }

  #withoutDecision(
    shard: number,
    { home, ticket, step }: Trace,
    traces: Traces,
  ): ((shard: number) => WriteState) | undefined {
    const verdict = this.#check.verdictOf(home, { shard, ticket });
    // A part that recovery has finished refers to a log entry after the decision.
    if (step === "finished" && verdict !== undefined) return undefined;
    if (step === "prepared" && verdict === undefined && !this.#behind.has(home)) return undefined;
    return (owner) => {
      const own = traces.get(owner)?.step;
      if (own !== undefined) return own === "finished" ? APPLIED : MISSING;
      if (verdict !== undefined) return UNKNOWN;
      return owner !== home && this.#ahead.has(owner) ? UNKNOWN : MISSING;
    };
  }
}
