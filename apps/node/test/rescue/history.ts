/** A random history of transactions and splits on real shard states, with the log of each shard. */

import assert from "node:assert/strict";
import type { Command } from "@titan/raft";
import { type SeededRandom, VirtualClock } from "@titan/raft/testing";
import { TokenRanges } from "@titan/ring";
import { toMapKey } from "../../src/model/kv/keyspace.js";
import type { TxnOperation } from "../../src/model/kv/requests.js";
import type { MapShard } from "../../src/model/map/cluster-map.js";
import { formatToken, ShardLayout } from "../../src/model/map/shard-layout.js";
import { planOf } from "../../src/routing/transactions/plan.js";
import { encodeWrittenKeys } from "../../src/routing/transactions/written-keys.js";
import {
  type AnswerTo,
  type CommandBody,
  decodeResult,
  encodeCommand,
} from "../../src/shard/commands/command-codec.js";
import { CommandRunner, isDeferredResult } from "../../src/shard/commands/command-runner.js";
import { SessionTable } from "../../src/shard/commands/session-table.js";
import { replay } from "../../src/shard/rescue/replay.js";
import { adoptClone } from "../../src/shard/split/adopt-clone.js";
import { BufferedStore } from "../../src/shard/state/buffered-store.js";
import { ChangeHistory } from "../../src/shard/state/change-history.js";
import { ShardState } from "../../src/shard/state/shard-state.js";
import { readShardHead } from "../../src/shard/state/system-keys.js";
import { overlayView } from "../../src/shard/store/overlay-view.js";
import type { ShardStore, StoreChange, StoreView } from "../../src/shard/store/shard-store.js";
import type { LogPosition } from "../../src/shard/tracking.js";
import type { Participant, Verdict } from "../../src/shard/transaction-types.js";
import { get, put } from "../support/transaction-commands.js";

const EMPTY: StoreView = {
  getSync: () => undefined,
  has: () => false,
  keysSync: () => [],
  entriesSync: () => [],
  isOpen: true,
  release: () => {},
  [Symbol.dispose]: () => {},
};

export class LoggedShard {
  readonly first: StoreView;
  /** Each with the step of the history at which it was committed. */
  readonly log: (Command & { readonly step: number })[] = [];
  readonly state: ShardState;
  readonly #runner: CommandRunner;
  #index = 1;
  #term = 1;

  constructor(first: StoreView) {
    this.first = first;
    const never = () => assert.fail("the buffer is never written");
    const options = { bufferBytes: Infinity, bufferMs: Infinity };
    const deps = { clock: new VirtualClock(), options, onStalled: never, onFailed: never };
    const db = new BufferedStore({ ...first, batch: never, snapshot: () => first }, deps);
    const history = new ChangeHistory({ changes: 16, bytes: 1024 });
    this.state = new ShardState(db, history, readShardHead(first), () => false);
    this.#runner = new CommandRunner({ db, state: this.state, sessions: new SessionTable() });
  }

  /** A new leader begins with an entry that is no command. */
  elect(): void {
    this.#term += 1;
    this.#index += 1;
  }

  /** @returns undefined if a lock or a split has deferred it */
  run<Body extends CommandBody>(body: Body, generation: number, step: number) {
    const data = encodeCommand({ body, atMs: 1000, writeId: undefined, generation });
    const [index, term] = [++this.#index as Command["index"], this.#term as Command["term"]];
    this.log.push({ index, term, data, step });
    const result = this.#runner.run(index, data, term);
    return isDeferredResult(result) ? undefined : (decodeResult(result) as AnswerTo<Body["type"]>);
  }
}

/** Every transaction writes keys of its own, so that the keys show which of its parts are there. */
export interface Transaction {
  readonly keys: readonly string[];
  /** A transaction that had been applied when this one read its key. */
  readonly after: Transaction | undefined;
  isCommitted: boolean;
}

export interface HistoryOptions {
  readonly steps: number;
  /** Coordinators that begin before this step are of an older release. */
  readonly trackedFrom: number;
  readonly hasSplits: boolean;
  readonly hasLongKeys: boolean;
}

export class History {
  readonly map: MapShard[];
  readonly shards: LoggedShard[];
  /** The step at which each shard was added. */
  readonly addedAt: number[];
  readonly transactions: Transaction[] = [];
  readonly #applied: Transaction[] = [];
  readonly #random: SeededRandom;
  readonly #options: HistoryOptions;
  #step = 0;

  constructor(random: SeededRandom, options: HistoryOptions) {
    this.#random = random;
    this.#options = options;
    const { starts } = TokenRanges.even(2 + random.nextInt(3));
    this.map = starts.map((start, shard) => ({ shard, start: formatToken(start) }) as MapShard);
    this.shards = starts.map(() => new LoggedShard(EMPTY));
    this.addedAt = starts.map(() => 0);
  }

  async run(): Promise<void> {
    const random = this.#random;
    const running: Generator[] = [];
    const concurrency = 1 + random.nextInt(6);
    for (; this.#step < this.#options.steps; this.#step += 1) {
      const [roll, shard] = [random.nextInt(100), random.nextInt(this.shards.length)];
      if (roll < 4) this.shards[shard]!.elect();
      else if (roll < 9) running.push(this.#recover(shard));
      else if (roll < 12 && this.#options.hasSplits && this.#isTracked) await this.#split(shard);
      else if (roll < 13) running.shift();
      else if (running.length < concurrency) running.push(this.#coordinate());
      const at = random.nextInt(Math.max(1, running.length));
      if (running[at]?.next().done === true) running.splice(at, 1);
    }
  }

  get #isTracked(): boolean {
    return this.#step >= this.#options.trackedFrom;
  }

  #run<Body extends CommandBody>(shard: number, body: Body, generation = 0) {
    return this.shards[shard]!.run(body, generation, this.#step);
  }

  *#coordinate(): Generator {
    const random = this.#random;
    const name = `t${this.transactions.length}`;
    const padding = this.#options.hasLongKeys && random.nextInt(4) === 0 ? "x".repeat(2100) : "";
    const keys = Array.from(
      { length: 1 + random.nextInt(4) },
      (_, at) => `${name}/${at}${padding}`,
    );
    const after = random.nextInt(3) === 0 ? this.#applied.at(-1) : undefined;
    const transaction = { keys, after, isCommitted: false };
    this.transactions.push(transaction);
    const then: TxnOperation[] = keys.map((key) => put(key, "v"));
    if (after !== undefined) then.push(get(after.keys[0]!));
    const txn = { keyspace: 1, responseBytes: 4096, compares: [], then, otherwise: [] };
    const plan = planOf(new ShardLayout(this.map), txn);
    const { home, others } = plan;
    const isTracked = this.#isTracked && others.length > 0;
    const tracking = isTracked ? { keys: encodeWrittenKeys(plan) } : undefined;
    const id = Buffer.from(name);
    const participants: (Participant & { term?: number | undefined })[] = [];
    for (const part of others) {
      const flags = { home: home.shard, mayWait: true, skipIfFalse: true, patienceMs: 1 };
      const body = { type: "prepare", id, ...flags, tracking, ...part } as const;
      const vote = this.#run(part.shard, body, part.generation);
      if (vote?.status !== "voted") return;
      participants.push({ shard: part.shard, ...vote });
      yield;
    }
    const terms = participants.map(({ term = 0 }) => term);
    const votes = { participants, others: { hold: true, bytesIfTrue: 0, bytesIfFalse: 0 } };
    const fields = { id, memo: new Uint8Array(0), tracking: tracking && { ...tracking, terms } };
    const body = { type: "decide", ...fields, ...votes, ...home } as const;
    const result = this.#run(home.shard, body, home.generation);
    if (result?.status !== "committed") return;
    transaction.isCommitted = true;
    const { revision, term } = result;
    for (const { shard, ticket } of participants) {
      yield;
      this.#finish(shard, ticket, "then", term === undefined ? undefined : { revision, term });
    }
    this.#applied.push(transaction);
  }

  *#recover(shard: number): Generator {
    const [part] = this.shards[shard]!.state.prepared.all();
    if (part === undefined) return;
    const { home, ticket } = part;
    const tracking = this.#isTracked ? {} : undefined;
    const result = this.#run(home, { type: "resolve", parts: [{ shard, ticket }], tracking })!;
    yield;
    this.#finish(shard, ticket, result.verdicts[0]!, result.position);
  }

  #finish(shard: number, ticket: number, verdict: Verdict, decision: LogPosition | undefined) {
    const tracking = decision && [decision];
    this.#run(shard, { type: "finish", parts: [{ ticket, verdict }], tracking });
  }

  async #split(parent: number): Promise<void> {
    const layout = new ShardLayout(this.map);
    const { start, end } = layout.rangeOf(parent);
    const [child, middle] = [layout.count, (start + end) / 2n];
    const seal = { type: "seal", child, epoch: 1, start, middle, end } as const;
    if (this.#run(parent, seal, layout.generationOf(parent))?.isSealed !== true) return;
    const { first, log, state } = this.shards[parent]!;
    const { revision } = state;
    const clone = await replay(first, log);
    const changes = new Map<string, StoreChange>();
    const batch = async (all: readonly StoreChange[]): Promise<void> => {
      for (const change of all) changes.set(toMapKey(change.key), change);
    };
    await adoptClone({ ...clone, batch } as unknown as ShardStore, child);
    this.shards.push(new LoggedShard(overlayView(clone, [...changes.values()])));
    const inherited = this.shards[child]!.state.transactions.dependencies();
    assert.deepEqual(inherited, state.transactions.dependencies());
    this.addedAt.push(this.#step);
    const origin = { parent, revision };
    this.map.push({ shard: child, start: formatToken(middle), origin } as unknown as MapShard);
    this.#run(parent, { type: "unseal", revision, isPublished: true });
  }
}
