/** What one SDK does while the cluster grows. No write may be lost or repeated. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { Ledger } from "@titan/testkit/history";
import type { TestRandom } from "@titan/testkit/world";
import { assertLedger, type Change, follow, increment, type Step } from "../harness/load.js";
import { fail, hasFailed } from "../harness/suite.js";
import { transfer } from "../support/accounts.js";

const COUNTERS = 16;
const PAUSE_MS = 20;
const BATCH_KEYS = 1_000;
const WAIT_MS = 120_000;
const VALUE_BYTES = 100;

export class Workload {
  readonly #client: TitanClient;
  readonly #prefix: string;
  /** Whether the watch has seen each key. They are too many for a ledger. */
  readonly #seen: Uint8Array;
  readonly #counts = new Ledger();
  readonly #watchedCounts = new Map<string, string>();
  readonly #end = new AbortController();
  #written = 0;
  #increments = 0;
  #watched = 0;
  transfers = 0;

  constructor(client: TitanClient, name: string, keys: number) {
    this.#client = client;
    this.#prefix = `${name}/`;
    this.#seen = new Uint8Array(keys);
  }

  /** Resolves when the watch has begun. */
  watch(): Promise<void> {
    const options = { prefix: this.#prefix, signal: this.#end.signal, giveUpAfterMs: WAIT_MS };
    const see = ({ type, key, value }: Change): void => {
      assert.equal(type, "put", `the watch reported a ${type} of ${key}`);
      const [, kind, at] = key.split("/");
      if (kind === "count") {
        const next = String(Number(this.#watchedCounts.get(key) ?? 0) + 1);
        assert.equal(value, next, `the watch lost the order of ${key}`);
        this.#watchedCounts.set(key, next);
      } else assert.equal(this.#seen[Number(at)]!++, 0, `the watch repeated ${key}`);
      this.#watched += 1;
    };
    return follow(this.#client, options, see, fail);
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

  /** One loop of increments, and two of transfers. */
  steps(random: TestRandom): Step[] {
    const count = async (): Promise<void> => {
      const key = `${this.#prefix}count/${this.#increments++ % COUNTERS}`;
      await increment(this.#client, key, this.#counts);
    };
    const pay = async (): Promise<void> => {
      if (await transfer(this.#client, random.nextInt(2 ** 20))) this.transfers += 1;
    };
    return [count, pay, pay].map((step) => () => step().then(() => sleep(PAUSE_MS)));
  }

  async verify(): Promise<void> {
    const changes = this.#written + this.#increments;
    const what = `the watch of ${this.#prefix} to report ${changes} changes`;
    await waitUntil(() => this.#watched >= changes || hasFailed(), { what, timeoutMs: WAIT_MS });
    assertLedger(this.#counts, this.#watchedCounts, "the watch");
    assert.equal(this.#seen.indexOf(0), -1);
    let at = 0;
    for await (const { key, value } of this.#client.scan({ prefix: `${this.#prefix}key/` })) {
      assert.equal(key, this.#keyOf(at++));
      assert.equal(value, valueOf(key));
    }
    assert.equal(at, this.#seen.length);
    this.#end.abort();
  }

  #keyOf(at: number): string {
    return `${this.#prefix}key/${String(at).padStart(9, "0")}`;
  }
}

function valueOf(key: string): string {
  return key.padEnd(VALUE_BYTES, ".");
}
