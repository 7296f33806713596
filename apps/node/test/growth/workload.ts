/** What one SDK does while the cluster grows. Every check throws at the first lost or repeated write. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import type { Dice } from "@titan/testkit/world";
import { ACCOUNTS } from "../support/accounts.js";

const COUNTERS = 16;
const PAUSE_MS = 20;
const BATCH_KEYS = 1_000;
const WAIT_MS = 120_000;
const VALUE_BYTES = 100;

export class Workload {
  readonly #client: TitanClient;
  readonly #prefix: string;
  /** How often the watch has seen each key. */
  readonly #seen: Uint8Array;
  readonly #counts: number[] = Array.from({ length: COUNTERS }, () => 0);
  readonly #watchedCounts: number[] = [...this.#counts];
  #written = 0;
  #watched = 0;
  slowestMs = 0;
  transfers = 0;

  constructor(client: TitanClient, name: string, keys: number) {
    this.#client = client;
    this.#prefix = `${name}/`;
    this.#seen = new Uint8Array(keys);
  }

  get increments(): number {
    return this.#counts.reduce((sum, count) => sum + count);
  }

  /** Resolves when the watch has begun. @returns a promise that settles when it ends */
  async watch(signal: AbortSignal): Promise<{ readonly ended: Promise<void> }> {
    const events = this.#client.watch({ prefix: this.#prefix, signal, giveUpAfterMs: WAIT_MS });
    await events.next();
    const follow = async (): Promise<void> => {
      for await (const event of events) {
        if (event.type === "progress") continue;
        assert.ok(event.type === "put", `the watch reported a ${event.type} of ${event.key}`);
        const [, kind, number] = event.key.split("/");
        const at = Number(number);
        if (kind === "count") {
          const next = (this.#watchedCounts[at] ?? 0) + 1;
          assert.equal(Number(event.value), next, `the watch lost the order of ${event.key}`);
          this.#watchedCounts[at] = next;
        } else {
          assert.equal(this.#seen[at], 0, `the watch repeated ${event.key}`);
          this.#seen[at] = 1;
        }
        this.#watched += 1;
      }
    };
    return {
      ended: follow().catch((error: unknown) => assert.ifError(signal.aborted ? null : error)),
    };
  }

  /** Writes new keys until this share of all of them exists. */
  async fill(share: number): Promise<void> {
    const end = Math.round(share * this.#seen.length);
    while (this.#written < end) {
      const length = Math.min(BATCH_KEYS, end - this.#written);
      const keys = Array.from({ length }, (_, at) => this.#keyOf(this.#written + at));
      await this.#client.batch(keys.map((key) => ({ type: "put", key, value: valueOf(key) })));
      this.#written += length;
    }
  }

  async count(signal: AbortSignal): Promise<void> {
    for (let at = 0; !signal.aborted; at = (at + 1) % COUNTERS) {
      const key = `${this.#prefix}count/${at}`;
      const next = (this.#counts[at] ?? 0) + 1;
      const beganMs = performance.now();
      assert.equal((await this.#client.increment(key)).value, next, `${key} was miscounted`);
      this.slowestMs = Math.max(this.slowestMs, performance.now() - beganMs);
      this.#counts[at] = next;
      await sleep(PAUSE_MS);
    }
  }

  async transfer(dice: Dice, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const from = dice.pick(ACCOUNTS);
      const keys = [from, dice.pick(ACCOUNTS.filter((key) => key !== from))];
      const entries = await Promise.all(keys.map((key) => this.#client.getEntry(key)));
      const amount = dice.between(1, 100);
      const { succeeded } = await this.#client.txn({
        if: keys.map((key, at) => ({ key, revision: entries[at]?.revision ?? 0 })),
        then: keys.map((key, at) => {
          const balance = Number(entries[at]?.value) + (at === 0 ? -amount : amount);
          return { type: "put", key, value: String(balance) };
        }),
      });
      if (succeeded) this.transfers += 1;
      await sleep(PAUSE_MS);
    }
  }

  async verify(): Promise<void> {
    const changes = this.#written + this.increments;
    const what = `the watch of ${this.#prefix} to report ${changes} changes`;
    await waitUntil(() => this.#watched >= changes, { what, timeoutMs: WAIT_MS });
    assert.deepEqual(this.#watchedCounts, this.#counts);
    assert.equal(this.#seen.indexOf(0), -1);
    let at = 0;
    for await (const { key, value } of this.#client.scan({ prefix: `${this.#prefix}key/` })) {
      assert.equal(key, this.#keyOf(at++));
      assert.equal(value, valueOf(key));
    }
    assert.equal(at, this.#seen.length);
  }

  #keyOf(at: number): string {
    return `${this.#prefix}key/${String(at).padStart(9, "0")}`;
  }
}

function valueOf(key: string): string {
  return key.padEnd(VALUE_BYTES, ".");
}
