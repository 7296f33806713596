/**
 * A workload that checks watches. Batches and transactions overwrite keys on several shards,
 * alongside single-key writes. A watch must deliver each committed write exactly once for each of
 * its keys, in a strictly serializable order, and must deliver no uncommitted write. Within a
 * shard, it must deliver a write before any write that began after the first was acknowledged.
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
  /** The values delivered for each shard's hash tag. */
  readonly #byShard = new Map<string, string[]>();
  /** The keys whose end marker has been delivered. */
  readonly #complete = new Set<string>();
  #state: "starting" | "watching" | "ended" = "starting";
  #time = 0;

  constructor(env: Environment) {
    this.#env = env;
    this.#keys = spreadKeys(env, "", 2 * env.tags.length);
    for (const tag of env.tags) this.#byShard.set(tag, []);
    for (const key of this.#keys) this.#delivered.set(key, []);
    env.follow((db) => this.#watch(db).finally(() => (this.#state = "ended")));
  }

  async step(caller: Caller): Promise<void> {
    if (this.#state === "starting") return caller.sleep(50);
    const keys = sample(caller.random, this.#keys, caller.random.pick([1, 2, 2, 3]));
    await this.#write(caller, keys);
    // Try to overtake that write on its lowest shard, which applies its part only after the commit
    // decision. The shard's other key is not locked, so a write to it does not wait.
    const tag = this.#env.tags.find((one) => keys.some((key) => key.endsWith(one)));
    const next = this.#keys.find((key) => this.#tagOf(key) === tag && !keys.includes(key));
    if (next !== undefined && keys.length > 1) await this.#write(caller, [next]);
  }

  async #write(caller: Caller, keys: readonly string[]): Promise<void> {
    const name = caller.unique();
    const batch = {
      name,
      steps: keys.map((key) => ({ key, append: name })),
      invokedAt: this.#time++,
    };
    this.#batches.set(name, { ...batch, outcome: "unknown", returnedAt: Infinity });
    const how = keys.length > 1 ? caller.random.pick(["batch", "transaction"]) : "batch";
    const { outcome } = await caller.call(`${how} ${keys.join(" ")} = ${name}`, (db, options) =>
      how === "batch"
        ? db.batch(puts(keys, name), options)
        : db.transaction(async (tx) => keys.forEach((key) => tx.put(key, name)), options),
    );
    this.#batches.set(name, { ...batch, outcome, returnedAt: this.#time++ });
    if (outcome === "ok") countCommit(this.#env, keys);
  }

  async verify(caller: Caller): Promise<void> {
    const endMs = caller.nowMs + CATCH_UP_WITHIN_MS;
    for (let waitMs = 100; this.#state !== "ended"; waitMs *= 2) {
      if (caller.nowMs > endMs)
        return caller.fail("watches complete", "the watch did not catch up");
      await caller.retryUntilOk("mark the end", (db) => db.batch(puts(this.#keys, END), {}));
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
    for (const [tag, names] of this.#byShard) this.#checkOrder(caller, tag, names);
  }

  #checkOrder(caller: Caller, tag: string, names: readonly string[]): void {
    let latest: ListTransaction | undefined;
    for (const write of names.flatMap((name) => this.#batches.get(name) ?? [])) {
      if (latest !== undefined && write.outcome === "ok" && write.returnedAt < latest.invokedAt) {
        const order = `${write.name} was acknowledged before ${latest.name} began`;
        return caller.fail("watches in order", `${order}, but followed it on the shard of ${tag}`);
      }
      if (write.invokedAt > (latest?.invokedAt ?? -1)) latest = write;
    }
    this.#env.count("shard orders checked");
  }

  #tagOf(key: string): string {
    return this.#env.tags.find((tag) => key.endsWith(tag))!;
  }

  async #watch(db: Database): Promise<void> {
    for await (const event of db.watch({ prefix: this.#env.prefix })) {
      if (event.type === "progress") this.#state = "watching";
      if (event.type === "progress" || this.#complete.has(event.key)) continue;
      const value = event.type === "put" ? event.value : event.type;
      if (value !== END) {
        this.#delivered.get(event.key)!.push(value);
        this.#byShard.get(this.#tagOf(event.key))!.push(value);
      } else if (this.#complete.add(event.key).size === this.#keys.length) return;
    }
  }
}
