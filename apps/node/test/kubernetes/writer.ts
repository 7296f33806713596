/** Writes new keys to a Raft keyspace and a quorum keyspace, and checks that they stay. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "./control-plane.js";
import type { Release } from "./release.js";

const QUORUM = "carts";
const PAUSE_MS = 200;
const MAX_WRITES = 50_000;

export class Writer {
  readonly #release: Release;
  readonly #acknowledged = { default: [] as string[], [QUORUM]: [] as string[] };
  #loops: Promise<void>[] = [];
  #isStopped = false;
  #unknown = 0;
  #failure: unknown;

  constructor(release: Release) {
    this.#release = release;
  }

  async start(): Promise<void> {
    await this.#release.client.admin.createKeyspace(QUORUM, { quorum: {} });
    this.#loops = Object.entries(this.#acknowledged).map(([name, keys]) => this.#write(name, keys));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** Waits for further writes, then reads all acknowledged ones. @returns a summary */
  async check(client = this.#release.client): Promise<string> {
    let total = 0;
    for (const [name, keys] of Object.entries(this.#acknowledged)) {
      const before = keys.length;
      await until(
        `a write to ${name}`,
        () => this.#isStopped || this.#failure !== undefined || keys.length > before,
      );
      assert.ifError(this.#failure);
      const missing = new Set(keys);
      total += keys.length;
      for await (const { key, value } of client.keyspace(name).scan()) {
        if (value === key) missing.delete(key);
      }
      assert.deepEqual([...missing], [], `keys of ${name} are lost: ${[...missing].join()}`);
    }
    return `${total} writes intact, ${this.#unknown} with unknown outcome`;
  }

  async #write(name: string, keys: string[]): Promise<void> {
    for (let n = 0; n < MAX_WRITES && !this.#isStopped; n++) {
      try {
        await this.#release.client.keyspace(name).put(`key-${n}`, `key-${n}`);
        keys.push(`key-${n}`);
      } catch (error) {
        // A quorum write is not retried when its coordinator dies. Nothing else may fail.
        if (name === QUORUM && (error as { outcome?: string }).outcome === "unknown")
          this.#unknown++;
        else this.#failure ??= error;
      }
      await sleep(PAUSE_MS);
    }
  }
}
