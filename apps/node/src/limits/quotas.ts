/**
 * Enforces the quotas of the cluster map. A shard's leader checks sizes before it proposes, so that
 * replicas never disagree; the node that a client calls checks rates. While there are quotas, nodes
 * ask each other every second for what they cannot see themselves.
 */

import { z } from "zod";
import type { WorkerDeps } from "../cluster/cluster.js";
import type { Quota } from "../cluster/map/cluster-map.js";
import { decodeJson, encodeJson } from "../json.js";
import { DEFAULT_KEYSPACE, toStoreKey } from "../kv/keyspace.js";
import { KvError } from "../kv/kv-error.js";
import { decodeCommand } from "../shard/commands/command-codec.js";
import { isKeyWrite, keyWriteOf } from "../shard/commands/key-writes.js";
import { KeyspaceRate } from "./rates.js";
import type { ShardUsage, Usage } from "./shard-usage.js";

interface QuotasDeps extends Pick<WorkerDeps, "self" | "map" | "calls" | "replicas" | "clock"> {
  /** How long a peer may take to answer. */
  readonly askMs: number;
}

/** A replica's complete count as of an index of its log. */
const sampleSchema = z.object({ shard: z.int(), index: z.int(), keys: z.int(), bytes: z.int() });
const reportSchema = z.array(
  z.object({ keyspace: z.int(), demand: z.number().min(0), samples: z.array(sampleSchema) }),
);
type Sample = z.output<typeof sampleSchema>;
type Report = z.output<typeof reportSchema>;

interface Limited {
  readonly name: string;
  readonly number: number;
  readonly quota: Quota;
  readonly rate: KeyspaceRate;
  /** The newest count that peers have reported for each shard. */
  readonly samples: Map<number, Sample>;
  /** The calls per second at each peer that answers. */
  readonly demands: Map<number, number>;
}

const ROUND_MS = 1_000;
const COUNT_PAUSE_MS = 4;

export class Quotas {
  readonly #deps: QuotasDeps;
  #byNumber = new Map<number, Limited>();
  #byName = new Map<string, Limited>();
  #cancel: (() => void) | undefined;
  #cancelCount: (() => void) | undefined;
  #isRunning = false;

  constructor(deps: QuotasDeps) {
    this.#deps = deps;
    deps.calls.serve("usage", async () => encodeJson(this.#report()));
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
        `keyspace "${name}" takes ${quota.maxRate} calls per second: ` +
        "slow down, or raise its quota (titan quota set)",
      metadata: { keyspace: name, limit: String(quota.maxRate) },
    });
  }

  /** Refuses a command that would grow its keyspace beyond the quota. */
  refusalOf(shard: number, command: Uint8Array): KvError | undefined {
    if (this.#byNumber.size === 0) return undefined;
    const { body } = decodeCommand(command);
    if (!isKeyWrite(body)) return undefined;
    const limited = this.#byNumber.get(body.keyspace);
    if (limited === undefined) return undefined;
    const used = this.#usageOf(limited);
    // Far from the limit there is no need to read what the write replaces.
    const atMost = keyWriteOf(body).growth(body, () => 0);
    if (exceededUnit(limited.quota, used, atMost) === undefined) return undefined;
    const usage = this.#deps.replicas.replica(shard)?.usage;
    const growth = keyWriteOf(body).growth(
      body,
      (key) => usage?.sizeOf(toStoreKey(limited.number, key)) ?? 0,
    );
    const unit = exceededUnit(limited.quota, used, growth);
    return unit && quotaExceeded(limited, unit, used[unit]);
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

  #usageOf({ number, samples }: Limited): Usage & { isCounted: boolean } {
    const { map, replicas } = this.#deps;
    const total = { keys: 0, bytes: 0, isCounted: true };
    for (const { shard } of map.current.shards) {
      const replica = replicas.replica(shard);
      const own = replica?.usage?.of(number);
      const told = samples.get(shard);
      const isComplete = own !== undefined && own.cursor === undefined;
      const isCurrent = isComplete && (replica?.appliedIndex ?? 0) >= (told?.index ?? 0);
      const best = isCurrent ? own : (told ?? own);
      total.keys += best?.keys ?? 0;
      total.bytes += best?.bytes ?? 0;
      total.isCounted &&= isComplete || told !== undefined;
    }
    return total;
  }

  #followMap(): void {
    const all = this.#deps.map.current.keyspaces.flatMap(({ name, number, quota }): Limited[] => {
      if (quota === undefined) return [];
      const known = this.#byNumber.get(number);
      if (known !== undefined) return [{ ...known, quota }];
      const rate = new KeyspaceRate();
      return [{ name, number, quota, rate, samples: new Map(), demands: new Map() }];
    });
    this.#byNumber = new Map(all.map((one) => [one.number, one]));
    this.#byName = new Map(all.map((one) => [one.name, one]));
    this.#track();
    if (this.#cancel === undefined) this.#round();
  }

  #track(): void {
    const keyspaces = new Set(this.#byNumber.keys());
    for (const { usage } of this.#deps.replicas.replicas()) usage?.track(keyspaces);
    if (this.#cancelCount === undefined) this.#count();
  }

  /** Counts the data that exists already, one replica at a time. */
  #count(): void {
    const { replicas, clock } = this.#deps;
    const hasMore = this.#isRunning && replicas.replicas().some(({ usage }) => countSlice(usage));
    this.#cancelCount = hasMore ? clock.schedule(COUNT_PAUSE_MS, () => this.#count()) : undefined;
  }

  #round(): void {
    this.#cancel = undefined;
    if (!this.#isRunning || this.#byNumber.size === 0) return;
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    void this.refresh();
    this.#cancel = clock.schedule(ROUND_MS, () => {
      for (const { rate, demands } of this.#byNumber.values()) {
        rate.endRound(clock.monotonicMs() - startedMs, [...demands.values()]);
      }
      this.#track();
      this.#round();
    });
  }

  /** Asks the peers for their usage. Never rejects. */
  async refresh(): Promise<void> {
    if (this.#byNumber.size === 0) return;
    const { map, self } = this.#deps;
    const peers = map.current.nodes.filter(({ number }) => number !== self);
    await Promise.all(
      peers.map(async ({ number, state }) => {
        this.#learn(number, state === "left" ? [] : await this.#ask(number));
      }),
    );
  }

  async #ask(peer: number): Promise<Report> {
    const { calls, askMs } = this.#deps;
    try {
      const answer = await calls.call(peer, "usage", new Uint8Array(0), { timeoutMs: askMs });
      return decodeJson(reportSchema, answer);
    } catch {
      // The peer's last samples stand until another replica reports newer ones.
      return [];
    }
  }

  #learn(peer: number, report: Report): void {
    for (const { demands } of this.#byNumber.values()) demands.delete(peer);
    for (const { keyspace, demand, samples } of report) {
      const limited = this.#byNumber.get(keyspace);
      if (limited === undefined) continue;
      limited.demands.set(peer, demand);
      for (const sample of samples) {
        const knownIndex = limited.samples.get(sample.shard)?.index ?? 0;
        if (sample.index >= knownIndex) limited.samples.set(sample.shard, sample);
      }
    }
  }

  #report(): Report {
    const replicas = this.#deps.replicas.replicas();
    return [...this.#byNumber.values()].map(({ number, rate }) => ({
      keyspace: number,
      demand: rate.demand,
      samples: replicas.flatMap(({ shard, usage, appliedIndex }) => {
        const count = usage?.of(number);
        if (count === undefined || count.cursor !== undefined) return [];
        return [{ shard, index: appliedIndex, keys: count.keys, bytes: count.bytes }];
      }),
    }));
  }
}

function countSlice(usage: ShardUsage | undefined): boolean {
  try {
    return usage?.countSlice() ?? false;
  } catch {
    // The store is closing or has failed, which the replica reports itself.
    return false;
  }
}

function exceededUnit(quota: Quota, used: Usage, growth: Usage): keyof Usage | undefined {
  const { maxKeys, maxBytes } = quota;
  if (maxKeys > 0 && growth.keys > 0 && used.keys + growth.keys > maxKeys) return "keys";
  if (maxBytes > 0 && growth.bytes > 0 && used.bytes + growth.bytes > maxBytes) return "bytes";
  return undefined;
}

function quotaExceeded({ name, quota }: Limited, unit: keyof Usage, used: number): KvError {
  const limit = String(unit === "keys" ? quota.maxKeys : quota.maxBytes);
  return new KvError({
    code: "QUOTA_EXCEEDED",
    message:
      `keyspace "${name}" holds ${used} of ${limit} ${unit} and has no room for this write: ` +
      "delete keys, or raise its quota (titan quota set)",
    metadata: { keyspace: name, limit, unit },
  });
}
