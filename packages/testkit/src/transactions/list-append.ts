/** Appends to lists and reads them through every kind of call, and searches the history for cycles. */
import { checkListAppend } from "../list-append/check-list-append.js";
import { type Outcome, renderAnomaly, type Step } from "../list-append/transaction.js";
import { CONSISTENT_READS, collect, equals, gets, type Value, valuesOf } from "./database.js";
import {
  type Caller,
  countCommit,
  type Environment,
  type Result,
  sample,
  spreadKeys,
  type Workload,
} from "./workload.js";

interface Attempt {
  readonly name: string;
  readonly invokedAt: number;
  steps: Step[];
  outcome: Outcome;
  returnedAt: number;
}

function reads(keys: readonly string[], values: readonly Value[]): Step[] {
  return keys.map((key, at) => ({ key, read: values[at]?.split(" ") ?? [] }));
}

/** Records a read of `before` and an append. @returns the new value */
function append(caller: Caller, { steps }: Attempt, key: string, before: Value): string {
  const element = caller.unique();
  steps.push(...reads([key], [before]), { key, append: element });
  return before === undefined ? element : `${before} ${element}`;
}

export class ListAppend implements Workload {
  readonly #env: Environment;
  readonly #keys: readonly string[];
  readonly #history: Attempt[] = [];
  /** The latest known values, which conditional writes expect. */
  readonly #likely = new Map<string, Value>();
  #time = 0;

  constructor(env: Environment) {
    this.#env = env;
    this.#keys = spreadKeys(env, "", env.tags.length + 1);
  }

  async step(caller: Caller): Promise<void> {
    const { random } = caller;
    const keys = sample(random, this.#keys, random.pick([2, 2, 3]));
    const share = random.nextInt(10);
    if (share < 3) await this.#transaction(caller, keys);
    else if (share < 6) await this.#txn(caller, keys);
    else if (share < 7) await this.#cas(caller, keys[0]!);
    else if (share < 9) await this.#readTogether(caller, keys);
    else for (const key of keys) await this.#readAlone(caller, key);
    // A commit is acknowledged before all its shards have applied it.
    if (share < 3) await Promise.all(keys.map((key) => this.#readAlone(caller, key)));
  }

  async verify(caller: Caller): Promise<void> {
    const attempt = this.#begin(caller, "final read");
    const answer = await caller.retryUntilOk(attempt.name, (db) =>
      db.getMany(this.#keys, { consistent: true }),
    );
    this.#endRead(attempt, this.#keys, { outcome: "ok", answer });
    for (const anomaly of checkListAppend(this.#history)) {
      caller.fail("strictly serializable", renderAnomaly(anomaly));
    }
  }

  /**
   * Each attempt of the callback appends different elements. If any but the last attempt commits, the
   * checker therefore reports an aborted read (G1a).
   */
  async #transaction(caller: Caller, keys: readonly string[]): Promise<void> {
    const { random } = caller;
    const plan = [...keys, random.pick(keys)].map((key) => ({ key, writes: random.chance(0.55) }));
    let latest = this.#begin(caller, "transaction");
    const { name, invokedAt } = latest;
    let runs = 0;
    const result = await caller.call(`${name} ${keys.join(" ")}`, (db, options) =>
      db.transaction(async (tx) => {
        if (++runs > 1) {
          this.#end(latest, "not-applied");
          latest = this.#begin(caller, `run ${runs} of ${name}`, invokedAt);
        }
        const attempt = latest;
        for (const { key, writes } of plan) {
          const value = await tx.get(key);
          if (writes) tx.put(key, append(caller, attempt, key, value));
          else attempt.steps.push(...reads([key], [value]));
        }
        return attempt.name;
      }, options),
    );
    this.#end(latest, result.outcome);
    if (result.outcome === "ok" && result.answer !== latest.name) {
      caller.fail("true outcomes", `${latest.name} returned the result of ${result.answer}`);
    }
  }

  async #txn(caller: Caller, keys: readonly string[]): Promise<void> {
    const attempt = this.#begin(caller, "txn");
    const written = keys.slice(0, 1 + caller.random.nextInt(keys.length));
    const conditions = written.map((key) => equals(key, this.#likely.get(key)));
    const puts = written.map((key) => {
      const value = append(caller, attempt, key, this.#likely.get(key));
      return { type: "put", key, value } as const;
    });
    const request = { if: conditions, then: [...puts, ...gets(keys)], otherwise: gets(keys) };
    const result = await caller.call(`${attempt.name} ${keys.join(" ")}`, (db, options) =>
      db.txn(request, options),
    );
    if (result.outcome !== "ok") return this.#end(attempt, result.outcome);
    if (!result.answer.succeeded) {
      this.#history.push({ ...attempt, outcome: "not-applied" });
      attempt.steps = [];
    }
    this.#endRead(attempt, keys, { outcome: "ok", answer: valuesOf(result.answer) });
  }

  async #cas(caller: Caller, key: string): Promise<void> {
    const attempt = this.#begin(caller, "cas");
    const before = this.#likely.get(key);
    const expected = before === undefined ? "absent" : { value: before };
    const value = append(caller, attempt, key, before);
    const result = await caller.call(`${attempt.name} ${key}`, (db, options) =>
      db.cas(key, { expected, value }, options),
    );
    const isMismatch = result.outcome === "ok" && !result.answer.applied;
    this.#end(attempt, isMismatch ? "not-applied" : result.outcome);
  }

  async #readTogether(caller: Caller, keys: readonly string[]): Promise<void> {
    const [how, read] = caller.random.pick(CONSISTENT_READS);
    const attempt = this.#begin(caller, how);
    const result = await caller.call(`${attempt.name} ${keys.join(" ")}`, (db, options) =>
      read(db, keys, options),
    );
    this.#endRead(attempt, keys, result);
  }

  async #readAlone(caller: Caller, key: string): Promise<void> {
    const how = caller.random.pick(["get", "get", "scan"]);
    const attempt = this.#begin(caller, how);
    const result = await caller.call(`${attempt.name} ${key}`, async (db, options) => {
      if (how === "get") return [await db.get(key, options)];
      return [(await collect(db.entries({ ...options, prefix: key }))).get(key)];
    });
    this.#endRead(attempt, [key], result);
  }

  /** The outcome stays unknown if the caller dies. */
  #begin(caller: Caller, how: string, invokedAt = this.#time++): Attempt {
    const name = `T${this.#history.length + 1} <${caller.name} ${how}>`;
    const attempt: Attempt = {
      name,
      invokedAt,
      steps: [],
      outcome: "unknown",
      returnedAt: Infinity,
    };
    this.#history.push(attempt);
    return attempt;
  }

  #endRead(attempt: Attempt, keys: readonly string[], result: Result<Value[]>): void {
    if (result.outcome === "ok") attempt.steps.push(...reads(keys, result.answer));
    this.#end(attempt, result.outcome);
  }

  #end(attempt: Attempt, outcome: Outcome): void {
    attempt.outcome = outcome;
    attempt.returnedAt = this.#time++;
    if (outcome !== "ok") return;
    const { steps } = attempt;
    for (const step of steps) {
      const list = "read" in step ? step.read : [this.#likely.get(step.key), step.append];
      this.#likely.set(step.key, list.join(" ").trim() || undefined);
    }
    if (steps.some((step) => "append" in step))
      countCommit(
        this.#env,
        steps.map(({ key }) => key),
      );
  }
}
