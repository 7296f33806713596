/**
 * Atomic batches overwrite keys on several shards, beside plain writes. A watch must deliver each
 * committed batch once on all its keys, in an order that is strictly serializable, and no other.
 */
import { checkListAppend } from "../list-append/check-list-append.js";
import { type ListTransaction, renderAnomaly } from "../list-append/transaction.js";
import type { Database, Write } from "./database.js";
import {
  type Caller,
  countCommit,
  type Environment,
  sample,
  spreadKeys,
  type Workload,
} from "./workload.js";

const CATCH_UP_WITHIN_MS = 90_000;
const END = "end";

function puts(keys: readonly string[], value: string): Write[] {
  return keys.map((key) => ({ type: "put", key, value }));
}

export class WatchedBatches implements Workload {
  readonly #env: Environment;
  readonly #keys: readonly string[];
  readonly #batches = new Map<string, ListTransaction>();
  /** The values delivered for each key, which the checker takes as a read of a list. */
  readonly #delivered = new Map<string, string[]>();
  /** The keys whose end marker has been delivered. */
  readonly #complete = new Set<string>();
  #state: "starting" | "watching" | "ended" = "starting";
  #time = 0;

  constructor(env: Environment) {
    this.#env = env;
    this.#keys = spreadKeys(env, "", env.tags.length + 1);
    for (const key of this.#keys) this.#delivered.set(key, []);
    env.follow((db) => this.#watch(db).finally(() => (this.#state = "ended")));
  }

  async step(caller: Caller): Promise<void> {
    if (this.#state === "starting") return caller.sleep(50);
    const keys = sample(caller.dice, this.#keys, caller.dice.pick([1, 2, 2, 3]));
    const name = caller.unique();
    const batch = {
      name,
      steps: keys.map((key) => ({ key, append: name })),
      invokedAt: this.#time++,
    };
    this.#batches.set(name, { ...batch, outcome: "unknown", returnedAt: Infinity });
    const { outcome } = await caller.call(`put ${keys.join(" ")} = ${name}`, (db, options) =>
      db.batch(puts(keys, name), options),
    );
    this.#batches.set(name, { ...batch, outcome, returnedAt: this.#time++ });
    if (outcome === "ok") countCommit(this.#env, keys);
  }

  async verify(caller: Caller): Promise<void> {
    const endMs = caller.nowMs + CATCH_UP_WITHIN_MS;
    for (let waitMs = 100; this.#state !== "ended"; waitMs *= 2) {
      if (caller.nowMs > endMs)
        return caller.fail("watches complete", "the watch did not catch up");
      await caller.insist("mark the end", (db) => db.batch(puts(this.#keys, END), {}));
      await caller.sleep(waitMs);
    }
    const isComplete = this.#complete.size === this.#keys.length;
    this.#env.count(isComplete ? "complete watches checked" : "interrupted watches checked");
    const all = [...this.#delivered].map(([key, read]) => ({ key, read }));
    const watch = { name: "the watch", outcome: "ok", returnedAt: Infinity } as const;
    // An interrupted watch has seen each key up to some earlier time.
    const reads = isComplete
      ? [{ ...watch, steps: all, invokedAt: this.#time }]
      : all.map((step) => ({ ...watch, steps: [step], invokedAt: -1 }));
    for (const anomaly of checkListAppend([...this.#batches.values(), ...reads])) {
      caller.fail("watches atomic", renderAnomaly(anomaly));
    }
  }

  async #watch(db: Database): Promise<void> {
    for await (const event of db.watch({ prefix: this.#env.prefix })) {
      if (event.type === "progress") this.#state = "watching";
      if (event.type === "progress" || this.#complete.has(event.key)) continue;
      const value = event.type === "put" ? event.value : event.type;
      if (value !== END) this.#delivered.get(event.key)!.push(value);
      else if (this.#complete.add(event.key).size === this.#keys.length) return;
    }
  }
}
