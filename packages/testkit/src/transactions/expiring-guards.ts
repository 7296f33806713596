/**
 * A workload that checks that expiry is final. Transactions write a value on one shard only while a
 * *guard*, a key with a TTL on another shard, exists. Some also renew the guard. Once a reader has
 * found the guard expired, neither key may change again.
 */
import { collect, type Value, type Write } from "./database.js";
import { type Caller, countCommit, type Environment, sample, type Workload } from "./workload.js";

const TTLS_MS = [50, 200, 400, 1_500];
const EXPIRE_WITHIN_MS = 20_000;

interface Guard {
  readonly key: string;
  readonly guarded: string;
  readonly ttlMs: number;
  /** The earliest true time at which it may expire. */
  untilMs: number;
}

export class ExpiringGuards implements Workload {
  readonly #env: Environment;
  /** The guarded values, as first read after their guards had expired. */
  readonly #frozen = new Map<string, Value>();
  #current: Guard | undefined;

  constructor(env: Environment) {
    this.#env = env;
  }

  async step(caller: Caller): Promise<void> {
    const guard = this.#current ?? (await this.#create(caller));
    if (guard === undefined) return;
    const write = this.#write(caller, guard);
    // Read after at most one TTL. If the commit stalls, the read then happens while the commit
    // still locks the expired guard.
    await Promise.race([write, caller.sleep(guard.ttlMs)]);
    await Promise.all([write, this.#read(caller, guard)]);
  }

  async verify(caller: Caller): Promise<void> {
    const scan = (name: string) =>
      caller.retryUntilOk(`scan ${name}`, (db) =>
        collect(db.entries({ prefix: this.#env.prefix + name })),
      );
    const endMs = caller.nowMs + EXPIRE_WITHIN_MS;
    for (let left = await scan("guard/"); left.size > 0; left = await scan("guard/")) {
      if (caller.nowMs > endMs)
        return caller.fail("eventual expiry", `${[...left.keys()].join()} did not expire`);
      await caller.sleep(500);
    }
    const values = await scan("value/");
    for (const [key, value] of this.#frozen) {
      if (values.get(key) === value) continue;
      caller.fail(
        "expiry is final",
        `${key} changed from ${value} to ${values.get(key)} after its guard expired`,
      );
    }
  }

  async #create(caller: Caller): Promise<Guard | undefined> {
    const { prefix, tags } = this.#env;
    const value = caller.unique();
    const [first, second] = sample(caller.random, tags, 2);
    const key = `${prefix}guard/${value}${first}`;
    const guarded = `${prefix}value/${value}${second}`;
    const ttlMs = caller.random.pick(TTLS_MS);
    const untilMs = caller.nowMs + ttlMs;
    const writes: Write[] = [
      { type: "put", key, value, ttlMs },
      { type: "put", key: guarded, value },
    ];
    const { outcome } = await caller.call(`create ${key} for ${ttlMs} ms`, (db, options) =>
      db.batch(writes, options),
    );
    if (outcome !== "ok") return undefined;
    countCommit(this.#env, [key, guarded]);
    this.#current ??= { key, guarded, ttlMs, untilMs };
    return this.#current;
  }

  async #write(caller: Caller, guard: Guard): Promise<void> {
    const { key, guarded, ttlMs } = guard;
    const value = caller.unique();
    const renews = caller.random.chance(0.4);
    const untilMs = caller.nowMs + ttlMs;
    const writes: Write[] = [{ type: "put", key: guarded, value }];
    if (renews) writes.push({ type: "put", key, value, ttlMs });
    const result = await caller.call(
      `${renews ? "renew" : "use"} ${key} for ${value}`,
      (db, options) => db.txn({ if: [{ key, exists: true }], then: writes }, options),
    );
    if (result.outcome !== "ok" || !result.answer.succeeded) return;
    countCommit(this.#env, [key, guarded]);
    if (renews) guard.untilMs = Math.max(guard.untilMs, untilMs);
  }

  async #read(caller: Caller, guard: Guard): Promise<void> {
    const get = (key: string) => caller.call(`get ${key}`, (db, options) => db.get(key, options));
    const { key, guarded } = guard;
    const hadExpired = guard !== this.#current;
    const found = await get(key);
    if (found.outcome !== "ok") return;
    if (found.answer !== undefined) {
      if (hadExpired) caller.fail("expiry is final", `${key} exists again`);
      return;
    }
    const earlyMs = guard.untilMs - caller.nowMs;
    if (earlyMs > this.#env.expiryToleranceMs())
      caller.fail("not early", `${key} expired ${earlyMs} ms early`);
    if (guard === this.#current) this.#current = undefined;
    const value = await get(guarded);
    if (value.outcome !== "ok" || this.#frozen.has(guarded)) return;
    this.#frozen.set(guarded, value.answer);
    this.#env.count("expiries checked");
  }
}
