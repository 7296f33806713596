/**
 * Transfers between accounts. Every consistent read must give the same total. Each transfer also
 * writes a receipt, and the receipts must explain the balances in each backup and in the end.
 */

import { Ledger } from "../history/ledger.js";
import { CONSISTENT_READS, collect, type Transaction, type Value } from "./database.js";
import {
  type Caller,
  countCommit,
  type Environment,
  sample,
  spreadKeys,
  type Workload,
} from "./workload.js";

const FINAL_BACKUPS = 10;
/** An account with this balance has no key, so that keys are often created and deleted. */
const OPENING_BALANCE = 3;

function balanceOf(value: Value): number {
  return Number(value ?? OPENING_BALANCE);
}

function setBalance(tx: Transaction, account: string, balance: number): void {
  if (balance === OPENING_BALANCE) tx.delete(account);
  else tx.put(account, String(balance));
}

function imbalance(values: readonly Value[]): string | undefined {
  const balances = values.map(balanceOf);
  const total = OPENING_BALANCE * values.length;
  if (balances.reduce((sum, balance) => sum + balance) === total) return undefined;
  return `${balances.join(" + ")} is not ${total}`;
}

export class Bank implements Workload {
  readonly #env: Environment;
  readonly #accounts: readonly string[];
  readonly #receipts = new Ledger();
  #isBackingUp = false;
  #hasAuditedBackup = false;

  constructor(env: Environment) {
    this.#env = env;
    this.#accounts = spreadKeys(env, "account/", env.tags.length + 2);
  }

  step(caller: Caller): Promise<void> {
    const share = caller.random.nextInt(10);
    if (share < 2) return this.#readTotal(caller);
    if (share < 3) return this.#assertTotal(caller);
    if (share < 4 && !this.#isBackingUp) return this.#backUp(caller);
    return this.#transfer(caller);
  }

  async verify(caller: Caller): Promise<void> {
    const { prefix } = this.#env;
    const found = await caller.retryUntilOk("read the bank", (db) =>
      collect(db.entries({ prefix })),
    );
    this.#audit(caller, "the final state", found, this.#receipts.acknowledged());
    // Faults may have failed every backup so far.
    for (let attempt = 0; !this.#hasAuditedBackup; attempt += 1) {
      if (attempt === FINAL_BACKUPS) return caller.fail("backups", "none succeeds after healing");
      await caller.sleep(attempt * 1_000);
      await this.#backUp(caller);
    }
  }

  async #transfer(caller: Caller): Promise<void> {
    const [from = "", to = ""] = sample(caller.random, this.#accounts, 2);
    const receipt = `${this.#env.prefix}receipt/${caller.unique()}`;
    const result = await caller.call(`transfer ${from} ${to} ${receipt}`, (db, options) =>
      db.transaction(async (tx) => {
        const [debit, credit] = await tx.getMany([from, to]);
        if (balanceOf(debit) === 0) return false;
        setBalance(tx, from, balanceOf(debit) - 1);
        setBalance(tx, to, balanceOf(credit) + 1);
        tx.put(receipt, `${from} ${to}`);
        return true;
      }, options),
    );
    const outcome = result.outcome === "ok" && !result.answer ? "not-applied" : result.outcome;
    this.#receipts.add(receipt, outcome);
    if (outcome === "ok") countCommit(this.#env, [from, to]);
  }

  async #readTotal(caller: Caller): Promise<void> {
    const [how, read] = caller.random.pick(CONSISTENT_READS);
    const result = await caller.call(`total by ${how}`, (db, options) =>
      read(db, this.#accounts, options),
    );
    if (result.outcome !== "ok") return;
    this.#env.count("totals checked");
    const problem = imbalance(result.answer);
    if (problem !== undefined) caller.fail("bank total", `in a ${how}, ${problem}`);
  }

  /** A callback may see a wrong total, but the exception that it then throws must not escape. */
  async #assertTotal(caller: Caller): Promise<void> {
    const prefix = `${this.#env.prefix}account/`;
    let thrown: Error | undefined;
    const assert = async (tx: Transaction): Promise<void> => {
      const found = await collect(tx.entries({ prefix }));
      const problem = imbalance(this.#accounts.map((account) => found.get(account)));
      if (problem === undefined) return;
      thrown = new Error(problem);
      throw thrown;
    };
    const { outcome } = await caller.call("total by range", (db, options) =>
      db.transaction(assert, options).catch((error: unknown) => {
        if (thrown === undefined || error !== thrown) throw error;
        caller.fail("bank total", `in a transaction's range, ${thrown.message}`);
      }),
    );
    if (outcome === "ok") this.#env.count("totals checked");
  }

  async #backUp(caller: Caller): Promise<void> {
    const required = this.#receipts.acknowledged();
    this.#isBackingUp = true;
    const result = await caller.call("backup", (db) => this.#env.backup(db));
    const found = result.outcome === "ok" ? result.answer : undefined;
    this.#isBackingUp = false;
    this.#env.count(found === undefined ? "backups failed" : "backups checked");
    if (found === undefined) return;
    this.#hasAuditedBackup = true;
    this.#audit(caller, "a backup", found, required);
  }

  #audit(caller: Caller, source: string, found: Map<string, string>, required: string[]): void {
    const transfers = [...found].filter(([key]) => !this.#accounts.includes(key));
    for (const account of this.#accounts) {
      const count = (side: number): number =>
        transfers.filter(([, sides]) => sides.split(" ")[side] === account).length;
      const expected = OPENING_BALANCE - count(0) + count(1);
      const balance = balanceOf(found.get(account));
      if (balance === expected) continue;
      caller.fail(
        "bank total",
        `in ${source}, ${account} has ${balance}, but its receipts give ${expected}`,
      );
    }
    for (const [, message] of this.#receipts.violations(found.keys(), required))
      caller.fail("true outcomes", `in ${source}, ${message}`);
  }
}
