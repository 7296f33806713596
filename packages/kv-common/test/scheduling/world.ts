/**
 * The transaction runner on a virtual clock, with a backend that stands for a cluster. Keys that begin
 * with "dead" are on a shard that never answers, and the keyspace "limited" has a rate quota. Each
 * client has a runner of its own, and all share the leader's turns.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { sleep } from "@titan/platform";
import { ManualClock, SeededRandom } from "@titan/platform/testing";
import {
  COLLECTION,
  type KeyRead,
  LeaderTurns,
  RECORD_WRITE,
  type RecordWrite,
  type RemoteTurn,
  TRANSACTION_SLOTS,
  type Transaction,
  type TransactionBackend,
  type TransactionCall,
  type TransactionCoding,
  TransactionRunner,
} from "../../src/index.js";

export const TIMEOUT_MS = 5_000;
/** The quota allows one request in this time. */
const QUOTA_MS = 40;

export interface Settings {
  readonly latencyMs: number;
  /** Whether the leader gives turns, which an older server does not. */
  readonly hasTurns?: boolean;
  readonly maxWaitMs?: number | undefined;
  readonly maxConcurrentTransactions?: number | undefined;
}

export interface Plan {
  /** Names the load in the message of a violation. */
  readonly load: string;
  /** A write with a `collection` is a write of a record. Its `work` makes it an `update`. */
  readonly kind: "write" | "read-only" | "query";
  readonly keyspace?: string | undefined;
  readonly collection?: string | undefined;
  readonly keys: readonly string[];
  /** @default 0 */
  readonly client?: number;
  /**
   * Its client freezes permanently when this call asks the leader for a turn, or when it gets one.
   */
  readonly freezes?: "waiting" | "holding" | undefined;
  /** What the callback awaits after its reads. */
  readonly work?: (() => Promise<unknown>) | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Whether it has to succeed, unless the world's settings refuse it. */
  readonly isHealthy: boolean;
}

export interface Made extends Plan {
  readonly id: number;
  readonly madeMs: number;
  startedMs?: number;
  settledMs?: number;
  error?: Error & { code?: string };
  commits: number;
  attempts?: number;
  hadOtherContext?: boolean;
}

interface Read extends KeyRead {
  readonly version: number;
}

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const coding: TransactionCoding<string, string, string> = {
  encodeKey: (key) => Buffer.from(key),
  encodeValue: (value) => Buffer.from(value),
  decodeKey: text,
  decodeValue: text,
  spanOf: () => undefined,
  withValues: () => coding,
};
const failure = (code: string, message = code) =>
  Object.assign(new Error(message), { code: `CLIENT_${code}`, outcome: "not-applied" });

export class World {
  readonly clock = new ManualClock();
  readonly random: SeededRandom;
  readonly runner: TransactionRunner;
  readonly runners = new Map<number, TransactionRunner>();
  readonly leader = new LeaderTurns(this.clock);
  /** The clients that send nothing any more. */
  readonly frozen = new Set<number | undefined>();
  readonly calls: Made[] = [];
  /** For each key, the calls that have written it, in the order of their commits. */
  readonly history = new Map<string, Made[]>();
  readonly #context = new AsyncLocalStorage<Made>();
  #quotaFreeMs = 0;
  #turnIds = 0;

  constructor(
    seed: number,
    readonly settings: Settings,
  ) {
    this.random = new SeededRandom(seed);
    this.runner = this.#addClient(0);
  }

  #addClient(client: number) {
    const runner = new TransactionRunner({
      ...this.settings,
      clock: this.clock,
      random: this.random.fork(),
      timeoutMs: TIMEOUT_MS,
      overdueMs: 100,
      slots: { ...TRANSACTION_SLOTS, most: 1_024 },
      error: failure,
    });
    this.runners.set(client, runner);
    return runner;
  }

  get nowMs() {
    return this.clock.monotonicMs();
  }

  sleep(ms: number) {
    return sleep(this.clock, ms);
  }

  call(plan: Plan): Made {
    const made: Made = { ...plan, id: this.calls.length, madeMs: this.nowMs, commits: 0 };
    this.calls.push(made);
    void this.#context
      .run(made, () => this.#run(made))
      .catch((error: Error) => (made.error = error))
      .then(() => (made.settledMs = this.nowMs));
    return made;
  }

  /** Runs all timers, for ten minutes at most. */
  async finish() {
    await this.clock.advanceAsync(600_000);
    // An enabled `AsyncLocalStorage` would slow down the promises of all later tests.
    this.#context.disable();
  }

  async #run(made: Made): Promise<unknown> {
    const { kind, keys, keyspace = "", collection, timeoutMs, signal, client = 0 } = made;
    const runner = this.runners.get(client) ?? this.#addClient(client);
    const backend = this.#backend(made);
    const options = { timeoutMs, signal, [COLLECTION]: collection };
    const noteStart = () => {
      made.startedMs ??= this.nowMs;
      made.hadOtherContext ||= this.#context.getStore() !== made;
    };
    const callback = async (tx: Transaction<string, string, string>) => {
      noteStart();
      made.attempts = tx.attempt;
      await tx.getMany(keys);
      await made.work?.();
      if (kind === "write") for (const key of keys) tx.put(key, "value");
    };
    if (kind === "query") {
      const read = (call: TransactionCall) => {
        noteStart();
        return this.#request(made, call);
      };
      return runner.scanAndFetch({ keyspace, read }, options);
    }
    if (kind === "read-only") return runner.runReadOnly(() => backend, coding, callback, options);
    if (collection === undefined) return runner.run(backend, coding, callback, options);
    const write: RecordWrite = {
      group: collection,
      keys: keys.map((key) => `${collection}/${key}`),
      bytes: 0,
      isOneStep: keys.length === 1,
      hasCallback: made.work !== undefined,
    };
    return runner
      .run(backend, coding, callback, { ...options, [RECORD_WRITE]: write })
      .finally(() => write.turn?.end());
  }

  #backend(made: Made): TransactionBackend<Read> & { release(): void } {
    const { keyspace = "", collection = "" } = made;
    const nameOf = (key: Uint8Array) => `${keyspace}/${collection}/${text(key)}`;
    let turn: { readonly name: string; readonly id: number } | undefined;
    const writersOf = (key: Uint8Array) => {
      const name = nameOf(key);
      if (!this.history.has(name)) this.history.set(name, []);
      return this.history.get(name) as Made[];
    };
    return {
      keyspace,
      limits: { maxReads: 100, maxReadBytes: 1e6, maxWrites: 100, maxWriteBytes: 1e6 },
      read: async (keys, call) => {
        await this.#request(made, call);
        return keys.map((key) => ({ key, value: undefined, version: writersOf(key).length }));
      },
      scan: () => ({ entries: [], hasMore: false }),
      commit: async ({ reads, writes }, call) => {
        await this.#request(made, call);
        const changed = reads.filter(({ key, version }) => writersOf(key).length !== version);
        if (turn !== undefined) this.leader.end(turn.name, turn.id, changed.length === 0);
        turn = undefined;
        if (changed.length > 0) return { committed: false, keys: changed.map(({ key }) => key) };
        for (const { key } of writes) writersOf(key).push(made);
        if (writes.length > 0) made.commits += 1;
        return { committed: true };
      },
      planTurn: (key) => {
        if (this.settings.hasTurns !== true) return undefined;
        turn = { name: nameOf(key), id: ++this.#turnIds };
        return this.#remoteTurn(made, turn.name, turn.id);
      },
      release: () => undefined,
    };
  }

  #remoteTurn({ client, freezes }: Made, name: string, id: number): RemoteTurn {
    let hasEnded = false;
    return {
      ask: async (terms) => {
        await this.sleep(1 + this.random.nextInt(this.settings.latencyMs));
        if (hasEnded || this.frozen.has(client)) return undefined;
        if (freezes === "waiting") this.frozen.add(client);
        const answer = await this.leader.take(name, id, terms);
        if (freezes === "holding" && answer?.granted === true) this.frozen.add(client);
        return hasEnded ? undefined : answer;
      },
      end: () => {
        hasEnded = true;
        if (!this.frozen.has(client)) this.leader.end(name, id, false);
      },
    };
  }

  /** One request, with the retries that the SDK makes. */
  async #request({ keys, keyspace, client }: Made, call: TransactionCall): Promise<undefined> {
    if (this.frozen.has(client) || keys.some((key) => key.startsWith("dead"))) {
      await this.sleep(Math.max(0, call.remainingMs() - 10));
      throw failure("UNAVAILABLE");
    }
    if (keyspace === "limited") {
      while (this.nowMs < this.#quotaFreeMs) {
        call.onThrottled?.();
        const pauseMs = 100 + this.random.nextInt(900);
        if (call.signal?.aborted || pauseMs >= call.remainingMs()) throw failure("OVERLOADED");
        await this.sleep(pauseMs);
      }
      this.#quotaFreeMs = Math.max(this.#quotaFreeMs, this.nowMs - 1_000) + QUOTA_MS;
    }
    await this.sleep(1 + this.random.nextInt(this.settings.latencyMs));
    return undefined;
  }
}
