/**
 * Enforces the quotas in the cluster map. A shard's leader checks sizes before it proposes a write,
 * so that replicas never disagree (`quota-gate.ts`). The node that receives a call checks the rate.
 * While any quota exists, each node polls some peers every second for their usage.
 */

import type { TokenRanges } from "@titan/ring";
import { DEFAULT_KEYSPACE, toStoreKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { MapKeyspace, MapShard, Quota } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import { keyspaceOfRecord } from "../../quorum/replication/store-keys.js";
import type { ReserveQuota } from "../../quorum/replication/write-quota.js";
import { type CommandBody, decodeCommand, keyWriteIn } from "../../shard/commands/command-codec.js";
import { growthBy } from "../../shard/commands/definition.js";
import { isKeyWrite, keyWriteOf } from "../../shard/commands/key-writes.js";
import { cellsOf } from "../../shard/state/cell-usage.js";
import type { ShardUsage, Usage } from "../../shard/state/shard-usage.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import { PeerRotation } from "./peer-rotation.js";
import type { QuorumUsage } from "./quorum-usage.js";
import { add, excess, type GatedWrite, NO_USAGE, QuotaGate, subtract } from "./quota-gate.js";
import { KeyspaceRate } from "./rates.js";
import {
  largestSamples,
  type Report,
  type ReportExtent,
  type Sample,
  USAGE,
} from "./usage-report.js";

interface QuotasDeps extends Pick<WorkerDeps, "self" | "map" | "calls" | "replicas" | "clock"> {
  /** How long a peer may take to answer. */
  readonly askMs: number;
  readonly quorumUsage: QuorumUsage;
}

interface LimitedKeyspace {
  readonly name: string;
  readonly number: number;
  readonly isQuorum: boolean;
  quota: Quota;
  readonly gate: QuotaGate;
  readonly rate: KeyspaceRate;
  /** The newest count that peers have reported for each shard. */
  readonly samples: Map<number, Sample>;
  /**
   * Each responding peer's counts for a quorum keyspace. All are kept, because quorum replicas have
   * no log index that shows which count is newest.
   */
  readonly peerSamples: Map<number, readonly Sample[]>;
  /** The calls per second at each peer that answers. */
  readonly demands: Map<number, number>;
  /** The last complete total, and how many shards it covered. */
  lastCounted?: Usage & { readonly shards: number };
}

const ROUND_MS = 1_000;
const COUNT_PAUSE_MS = 4;

export class Quotas {
  readonly #deps: QuotasDeps;
  #byNumber = new Map<number, LimitedKeyspace>();
  #byName = new Map<string, LimitedKeyspace>();
  /** The peers whose last answer failed. Writes do not wait for them. */
  readonly #silent = new Set<number>();
  readonly #rotation: PeerRotation;
  #cancel: (() => void) | undefined;
  #cancelCount: (() => void) | undefined;
  #isRunning = false;
  #cells: TokenRanges | undefined;

  constructor(deps: QuotasDeps) {
    this.#deps = deps;
    this.#rotation = new PeerRotation(deps.self);
    deps.calls.serve(USAGE, (extent) => this.#report(extent === "everything"));
  }

  start(): void {
    this.#isRunning = true;
    this.#deps.map.onChange(() => this.#followMap());
    this.#followMap();
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancel?.();
    this.#cancelCount?.();
  }

  /** Counts a client's call on a keyspace. @throws KvError `RATE_LIMITED` */
  admitCall(request: { readonly keyspace?: string }): void {
    if (this.#byName.size === 0) return;
    const { keyspace } = request;
    if (keyspace === undefined) return;
    const limited = this.#byName.get(keyspace === "" ? DEFAULT_KEYSPACE : keyspace);
    if (limited === undefined) return;
    const { name, quota, rate } = limited;
    if (rate.admit(quota.maxRate, this.#deps.clock.monotonicMs())) return;
    throw new KvError({
      code: "RATE_LIMITED",
      message:
        `keyspace "${name}" is limited to ${quota.maxRate} calls per second: ` +
        "slow down, or raise its quota (titan quota set)",
      metadata: { keyspace: name, limit: String(quota.maxRate) },
    });
  }

  /** Counts further calls for a request that was admitted. */
  chargeCalls({ keyspace }: { readonly keyspace?: string }, calls: number): void {
    const limited = this.#byName.get(keyspace || DEFAULT_KEYSPACE);
    limited?.rate.charge(limited.quota.maxRate, calls);
  }

  get isEmpty(): boolean {
    return this.#byNumber.size === 0;
  }

  /** Sends a command when its keyspace has room for it; see {@link QuotaGate.admit}. */
  admitWrite(
    shard: number,
    command: Uint8Array,
    scope: RequestScope,
    send: GatedWrite["send"],
    log?: GatedWrite["log"],
  ): Promise<Uint8Array> {
    const given = decodeCommand(command).body;
    const body = keyWriteIn(given) ?? given;
    const keyspace = "range" in body ? body.range.keyspace : isKeyWrite(body) ? body.keyspace : -1;
    const limited = this.#byNumber.get(keyspace);
    if (!limited || limited.quota.maxKeys + limited.quota.maxBytes === 0) return send(scope);
    const write = { shard, scope, send, log, growth: growthOf(body) };
    if (given.type !== "prepare" && given.type !== "decide") return limited.gate.admit(write);
    const { then, credit } = given;
    const credited = credit && {
      growth: (sizeOf: (key: Uint8Array) => number) => subtract(growthBy(then, sizeOf), credit),
      isPartOfMove: true,
    };
    return limited.gate.admit({ ...write, ...credited }).catch((error: unknown) => {
      throw this.#markContended(error, keyspace, given.id);
    });
  }

  /**
   * Marks a quota error as contended if other prepared transactions hold part of the quota. Each
   * may hold some of the remaining room, so that none can commit. Waiting would deadlock, so the
   * mark tells the coordinator to abort and retry.
   */
  #markContended(error: unknown, keyspace: number, attempt: Uint8Array): unknown {
    if (!(error instanceof KvError) || error.code !== "QUOTA_EXCEEDED") return error;
    const isContended = this.#deps.replicas.replicas().some(({ usage }) => {
      const growth = usage?.pending?.growthOf(keyspace, attempt) ?? NO_USAGE;
      return error.metadata["unit"] === "keys" ? growth.keys > 0 : growth.bytes > 0;
    });
    if (!isContended) return error;
    const { code, message, metadata } = error;
    return new KvError({ code, message, metadata: { ...metadata, contended: "true" } });
  }

  /** Waits until a put to a quorum keyspace has room; see {@link QuotaGate.admit}. */
  readonly reserveQuorumWrite: ReserveQuota = (storeKey, growth, scope) => {
    const limited = this.#byNumber.get(keyspaceOfRecord(storeKey));
    if (!limited || limited.quota.maxKeys + limited.quota.maxBytes === 0) return undefined;
    const shard = this.#deps.quorumUsage.shardOf(storeKey);
    return new Promise((resolve, reject) => {
      const send = () => new Promise<Uint8Array>((end) => resolve(() => end(storeKey)));
      limited.gate.admit({ shard, scope, growth, send }).catch(reject);
    });
  };

  /**
   * Checks a put to a quorum keyspace again as it is stored, since its key may have changed.
   * @throws KvError `QUOTA_EXCEEDED`
   */
  admitQuorumWrite(storeKey: Uint8Array, growth: Usage): void {
    const limited = this.#byNumber.get(keyspaceOfRecord(storeKey));
    if (!limited || limited.quota.maxKeys + limited.quota.maxBytes === 0) return;
    const { quorumUsage } = this.#deps;
    const used = add(this.#usageOf(limited), quorumUsage.reserved(limited.number));
    const unit = excess(growth, subtract(limitOf(limited.quota), used));
    if (unit !== undefined) throw quotaExceeded(limited, unit, used[unit]);
    quorumUsage.reserve(storeKey, growth);
  }

  /** Every quota with its usage, as far as this node knows it. */
  list() {
    return [...this.#byNumber.values()].map((limited) => {
      const { keys, bytes, isCounted } = this.#usageOf(limited);
      const [usedKeys, usedBytes] = [Math.max(0, keys), Math.max(0, bytes)];
      const demands = [...limited.demands.values()];
      const usedRate = Math.round(demands.reduce((sum, one) => sum + one, limited.rate.demand));
      return { keyspace: limited.name, ...limited.quota, usedBytes, usedKeys, usedRate, isCounted };
    });
  }

  /** This node's count for a shard. Quorum replicas have no log, so their index is always 0. */
  #ownCount({ number, isQuorum }: LimitedKeyspace, { shard, replicas: nodes }: MapShard) {
    const { self, map, replicas, quorumUsage } = this.#deps;
    const layout = layoutOf(map.current);
    const generation = layout.generationOf(shard);
    if (isQuorum) {
      const own = nodes.includes(self) ? quorumUsage.of(number, shard) : undefined;
      return { own, index: 0, generation, isAhead: false };
    }
    const replica = replicas.replica(shard);
    const ahead = (replica?.layout?.generation ?? 0) - generation;
    const range = ahead < 0 ? layout.rangeOf(shard) : undefined;
    const own = ahead > 0 ? undefined : replica?.usage?.of(number, range);
    return { own, index: replica?.appliedIndex ?? 0, generation, isAhead: ahead > 0 };
  }

  #usageOf(limited: LimitedKeyspace): Usage & { isCounted: boolean } {
    const total = { keys: 0, bytes: 0, isCounted: true };
    const { shards } = this.#deps.map.current;
    const before = limited.lastCounted;
    let hasSplit = before?.shards !== shards.length;
    for (const place of shards) {
      const { own, index, generation, isAhead } = this.#ownCount(limited, place);
      const sample = limited.samples.get(place.shard);
      const reported = (sample?.generation ?? 0) === generation ? sample : undefined;
      hasSplit ||= isAhead || (sample?.generation ?? 0) > generation;
      const isComplete = own !== undefined && own.cursor === undefined;
      const isCurrent = isComplete && index >= (reported?.index ?? 0);
      const best = isCurrent ? own : (reported ?? own);
      total.keys += best?.keys ?? 0;
      total.bytes += best?.bytes ?? 0;
      total.isCounted &&= isComplete || reported !== undefined;
    }
    const { keys, bytes, isCounted } = total;
    if (isCounted) limited.lastCounted = { keys, bytes, shards: shards.length };
    if (isCounted || before === undefined || !hasSplit) return total;
    // After a split, one half may not have reported yet, or this node may not have the new map.
    return { keys: Math.max(keys, before.keys), bytes: Math.max(bytes, before.bytes), isCounted };
  }

  /** Starts counting in a replica that has just been opened, or whose range has changed. */
  recount(): void {
    if (this.#isRunning && !this.isEmpty) this.#track();
  }

  #followMap(): void {
    const { keyspaces, standby } = this.#deps.map.current;
    const all = keyspaces.flatMap((keyspace): LimitedKeyspace[] => {
      const { number, quota } = keyspace;
      // A standby enforces no quotas, because it must accept every write that its primary accepted.
      if (quota === undefined || standby !== undefined) return [];
      const limited = this.#byNumber.get(number) ?? this.#createLimited(keyspace, quota);
      limited.quota = quota;
      return [limited];
    });
    this.#byNumber = new Map(all.map((one) => [one.number, one]));
    this.#byName = new Map(all.map((one) => [one.name, one]));
    this.#track();
    if (this.#cancel === undefined) this.#round();
  }

  #createLimited({ name, number, quorum }: MapKeyspace, quota: Quota): LimitedKeyspace {
    const { self, clock, map, replicas } = this.#deps;
    const gate = new QuotaGate({
      self,
      clock,
      nodeCount: () => map.current.nodes.length,
      limit: () => limitOf(this.#byNumber.get(number)?.quota),
      used: () => this.#usageOf(limited),
      sizeOf: (shard, key) => sizeIn(replicas.replica(shard)?.usage, toStoreKey(number, key)),
      exchange: () => this.refresh(this.#silent),
      refusal: (unit) => quotaExceeded(limited, unit, this.#usageOf(limited)[unit]),
    });
    const limited: LimitedKeyspace = {
      name,
      number,
      isQuorum: quorum !== undefined,
      quota,
      gate,
      rate: new KeyspaceRate(),
      samples: new Map(),
      peerSamples: new Map(),
      demands: new Map(),
    };
    return limited;
  }

  #track(): void {
    const keyspaces = new Set(this.#byNumber.keys());
    const { map, replicas } = this.#deps;
    if (keyspaces.size > 0) this.#cells ??= cellsOf(layoutOf(map.current));
    for (const { shard, usage } of replicas.replicas()) {
      const origin = map.current.shards[shard]?.origin;
      const parent = origin && replicas.replica(origin.parent)?.usage;
      if (parent !== undefined) usage?.inherit(shard, parent);
      usage?.track(keyspaces, this.#cells);
    }
    const quorum = [...this.#byNumber.values()].filter(({ isQuorum }) => isQuorum);
    this.#deps.quorumUsage.track(new Set(quorum.map(({ number }) => number)));
    if (this.#cancelCount === undefined) this.#count();
  }

  /** Counts the data that exists already, one replica at a time. */
  #count(): void {
    const { replicas, quorumUsage, clock } = this.#deps;
    const counters = [quorumUsage, ...replicas.replicas().map(({ usage }) => usage)];
    const hasMore = this.#isRunning && counters.some(countSlice);
    this.#cancelCount = hasMore ? clock.schedule(COUNT_PAUSE_MS, () => this.#count()) : undefined;
  }

  #round(): void {
    this.#cancel = undefined;
    if (!this.#isRunning || this.#byNumber.size === 0) return;
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    this.#poll();
    this.#cancel = clock.schedule(ROUND_MS, () => {
      for (const limited of this.#byNumber.values()) {
        limited.rate.endRound(clock.monotonicMs() - startedMs, [...limited.demands.values()]);
        this.#usageOf(limited);
      }
      this.#track();
      this.#round();
    });
  }

  #poll(): void {
    const { map, self } = this.#deps;
    const peers = map.current.nodes.flatMap(({ number, state }) =>
      number === self || state === "left" ? [] : [number],
    );
    const all = [...this.#byNumber.values()];
    const isCounting = all.some(({ lastCounted }) => lastCounted === undefined);
    const due = isCounting ? new Set(peers) : this.#rotation.take(peers);
    // Always poll unresponsive peers, because writes skip them until they answer one of these
    // polls.
    const skipped = new Set(peers.filter((peer) => !due.has(peer) && !this.#silent.has(peer)));
    void this.refresh(skipped);
    // A node always gets an equal share of the rate limit. It needs all peers' rates only if it
    // wants more.
    const needsMore = all.some(
      ({ quota: { maxRate }, rate }) => maxRate > 0 && rate.demand * (peers.length + 1) > maxRate,
    );
    if (needsMore) for (const peer of skipped) void this.#refreshDemand(peer);
  }

  /**
   * Updates only the peer's call rate. Its reservations are ignored, because they are valid only
   * together with counts from the same report.
   */
  async #refreshDemand(peer: number): Promise<void> {
    for (const { keyspace, demand } of await this.#ask(peer, "demand"))
      this.#byNumber.get(keyspace)?.demands.set(peer, demand);
  }

  /** Asks the peers for their usage. Never rejects. */
  async refresh(except?: ReadonlySet<number>): Promise<void> {
    if (this.#byNumber.size === 0) return;
    const { map, self } = this.#deps;
    const peers = map.current.nodes.filter(({ number }) => number !== self && !except?.has(number));
    await Promise.all(
      peers.map(async ({ number, state }) => {
        this.#learn(number, state === "left" ? [] : await this.#ask(number, "everything"));
      }),
    );
  }

  async #ask(peer: number, extent: ReportExtent): Promise<Report> {
    const { calls, askMs } = this.#deps;
    try {
      const answer = await calls.call(peer, USAGE, extent, { timeoutMs: askMs });
      this.#silent.delete(peer);
      return answer;
    } catch {
      this.#silent.add(peer);
      // The peer's last samples stand until another replica reports newer ones.
      return [];
    }
  }

  #learn(peer: number, report: Report): void {
    for (const { demands, gate, peerSamples } of this.#byNumber.values()) {
      peerSamples.delete(peer);
      demands.delete(peer);
      gate.peers.delete(peer);
    }
    for (const { keyspace, demand, samples, claims } of report) {
      const limited = this.#byNumber.get(keyspace);
      if (limited === undefined) continue;
      limited.demands.set(peer, demand);
      limited.gate.peers.set(peer, claims);
      if (limited.isQuorum) {
        limited.peerSamples.set(peer, samples);
        for (const sample of largestSamples(limited.peerSamples))
          limited.samples.set(sample.shard, sample);
        continue;
      }
      for (const sample of samples) {
        const { generation = 0, index = 0 } = limited.samples.get(sample.shard) ?? {};
        const lead = (sample.generation ?? 0) - generation || sample.index - index;
        if (lead >= 0) limited.samples.set(sample.shard, sample);
      }
    }
  }

  #report(hasSamples: boolean): Report {
    const shards = hasSamples ? this.#deps.map.current.shards : [];
    return [...this.#byNumber.values()].map((limited) => ({
      keyspace: limited.number,
      demand: limited.rate.demand,
      claims: limited.gate.claims,
      samples: shards.flatMap((place) => {
        const { own, index, generation } = this.#ownCount(limited, place);
        if (own === undefined || own.cursor !== undefined) return [];
        return [
          {
            shard: place.shard,
            index,
            keys: own.keys,
            bytes: own.bytes,
            ...(generation > 0 && { generation }),
          },
        ];
      }),
    }));
  }
}

function limitOf({ maxKeys = 0, maxBytes = 0 }: Partial<Quota> = {}): Usage {
  return { keys: maxKeys || Infinity, bytes: maxBytes || Infinity };
}

function countSlice(usage: ShardUsage | QuorumUsage | undefined): boolean {
  try {
    return usage?.countSlice() ?? false;
  } catch {
    // The store is closing or has failed, which the replica reports itself.
    return false;
  }
}

function sizeIn(usage: ShardUsage | undefined, storeKey: Uint8Array): number {
  try {
    return usage?.sizeOf(storeKey) ?? 0;
  } catch {
    // The store is closing or has failed, so the write fails when it is sent.
    return 0;
  }
}

function growthOf(body: CommandBody): GatedWrite["growth"] {
  if (body.type === "delete") return (sizeOf) => growthBy([body], sizeOf);
  return (sizeOf) => (isKeyWrite(body) ? keyWriteOf(body).growth(body, sizeOf) : NO_USAGE);
}

function quotaExceeded({ name, quota }: LimitedKeyspace, unit: keyof Usage, used: number): KvError {
  const limit = String(unit === "keys" ? quota.maxKeys : quota.maxBytes);
  return new KvError({
    code: "QUOTA_EXCEEDED",
    message:
      `keyspace "${name}" holds ${used} of ${limit} ${unit} and has no room for this write: ` +
      "delete keys, or raise its quota (titan quota set)",
    metadata: { keyspace: name, limit, unit },
  });
}
