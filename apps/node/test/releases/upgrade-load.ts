/** A client's calls during an upgrade. A write that is lost or repeated shows in the next answer. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";

const PAUSE_MS = 50;

export class Load {
  /** Rejects if a call fails or gets a wrong answer. */
  readonly ended: Promise<void>;
  readonly #client: TitanClient;
  readonly #prefix: string;
  readonly #written: string[] = [];
  #isStopping = false;

  constructor(client: TitanClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
    this.ended = this.#run();
  }

  stop(): void {
    this.#isStopping = true;
  }

  async progress(): Promise<void> {
    const goal = this.#written.length + 3;
    await waitUntil(() => this.#written.length >= goal, { what: "the load to go on" });
  }

  async #run(): Promise<void> {
    for (let round = 1; !this.#isStopping; round += 1) {
      await Promise.all([this.#increment(round), this.#transact(round), this.#putMany(round)]);
      const key = `${this.#prefix}/round/${round}`;
      await this.#client.put(key, key);
      this.#written.push(key);
      await sleep(PAUSE_MS);
    }
    assert.deepEqual(await this.#client.getMany(this.#written), this.#written);
  }

  #keys(kind: string, length: number): string[] {
    return Array.from({ length }, (_, at) => `${this.#prefix}/${kind}/${at}`);
  }

  async #increment(round: number): Promise<void> {
    const increment = async (key: string): Promise<void> => {
      assert.equal((await this.#client.increment(key)).value, round);
      assert.equal(await this.#client.get(key), String(round));
    };
    await Promise.all(this.#keys("counter", 4).map(increment));
  }

  async #transact(round: number): Promise<void> {
    const keys = this.#keys("account", 6);
    await this.#client.transaction(async (tx) => {
      const values = await tx.getMany(keys);
      for (const [at, key] of keys.entries()) tx.put(key, String(Number(values[at] ?? 0) + 1));
    });
    const values = await this.#client.getMany(keys, { consistent: true });
    assert.deepEqual(values, Array(keys.length).fill(String(round)));
  }

  async #putMany(round: number): Promise<void> {
    const keys = this.#keys("bulk", 20);
    await this.#client.putMany(keys.map((key) => ({ key, value: String(round) })));
    assert.deepEqual(await this.#client.getMany(keys), Array(keys.length).fill(String(round)));
  }
}
