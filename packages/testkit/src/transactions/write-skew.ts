/**
 * Transactions that read a range and insert a new key into it. They never write the same key, so
 * only phantom detection keeps ticket numbers unique and a room from being booked twice.
 */

import { Ledger } from "../history/ledger.js";
import { collect } from "./database.js";
import { type Caller, countCommit, type Environment, type Workload } from "./workload.js";

const DIGITS = 6;

export class WriteSkew implements Workload {
  readonly #env: Environment;
  readonly #tickets: string;
  readonly #bookings: string;
  readonly #draws = new Ledger();
  readonly #cancelled = new Set<string>();

  constructor(env: Environment) {
    this.#env = env;
    this.#tickets = `${env.prefix}ticket/`;
    this.#bookings = `${env.prefix}booking/`;
  }

  step(caller: Caller): Promise<void> {
    const share = caller.random.nextInt(10);
    if (share < 5) return this.#drawTicket(caller);
    return share < 9 ? this.#toggleBooking(caller) : this.#takeBooking(caller);
  }

  async verify(caller: Caller): Promise<void> {
    const scan = (prefix: string) =>
      caller.retryUntilOk(`scan ${prefix}`, (db) => collect(db.entries({ prefix })));
    const tickets = await scan(this.#tickets);
    const keys = [...tickets.keys()];
    const at = keys.findIndex((key, index) => this.#numberOf(key) !== index + 1);
    if (at >= 0) caller.fail("no write skew", `${keys[at]} follows ${keys[at - 1] ?? "nothing"}`);
    for (const [, message] of this.#draws.violations(tickets.values(), this.#draws.acknowledged()))
      caller.fail("true outcomes", `in ${this.#tickets}, ${message}`);
    this.#checkCancelled(caller, [...(await scan(this.#bookings)).keys()]);
  }

  #numberOf(ticket: string | undefined): number {
    return Number(ticket?.slice(this.#tickets.length, this.#tickets.length + DIGITS) ?? 0);
  }

  async #drawTicket(caller: Caller): Promise<void> {
    const prefix = this.#tickets;
    const id = caller.unique();
    const { outcome } = await caller.call(`draw a ticket for ${id}`, (db, options) =>
      db.transaction(async (tx) => {
        const [last] = (await collect(tx.entries({ prefix, reverse: true, limit: 1 }))).keys();
        const number = this.#numberOf(last) + 1;
        tx.put(`${prefix}${String(number).padStart(DIGITS, "0")}/${id}`, id);
        return number;
      }, options),
    );
    this.#draws.add(id, outcome);
    if (outcome === "ok") countCommit(this.#env, this.#env.tags);
  }

  async #toggleBooking(caller: Caller): Promise<void> {
    const prefix = this.#bookings;
    const own = prefix + caller.unique();
    const result = await caller.call(`cancel a booking or add ${own}`, (db, options) =>
      db.transaction(async (tx) => {
        const found = [...(await collect(tx.entries({ prefix }))).keys()];
        for (const key of found) tx.delete(key);
        if (found.length === 0) tx.put(own, "");
        return found;
      }, options),
    );
    if (result.outcome !== "ok") return;
    countCommit(this.#env, this.#env.tags);
    this.#checkCancelled(caller, result.answer);
  }

  async #takeBooking(caller: Caller): Promise<void> {
    const result = await caller.call("take a booking", (db, options) =>
      db.take({ ...options, prefix: this.#bookings }),
    );
    if (result.outcome !== "ok") return;
    for (const { key } of result.answer) this.#checkCancelled(caller, [key]);
  }

  #checkCancelled(caller: Caller, bookings: readonly string[]): void {
    if (bookings.length > 1) caller.fail("no write skew", `${bookings.join(" and ")} coexist`);
    for (const key of bookings) {
      if (this.#cancelled.has(key)) caller.fail("true outcomes", `${key} outlived its removal`);
      this.#cancelled.add(key);
    }
  }
}
