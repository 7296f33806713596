/** Writes new keys to a Raft keyspace and a quorum keyspace, and checks that they stay. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { isClientError } from "@titan/client";
import { Ledger } from "@titan/testkit/history";
import { assertLedger, scanAll, underLoad } from "../harness/load.js";
import { count } from "../harness/suite.js";
import { until } from "./control-plane.js";
import type { Release } from "./release.js";

const QUORUM = "carts";
const PAUSE_MS = 200;

export class Writer {
  readonly #release: Release;
  readonly #ledgers = Object.entries({ default: new Ledger(), [QUORUM]: new Ledger() });
  readonly #over = new AbortController();
  #load: Promise<unknown> | undefined;
  #failure: unknown;

  constructor(release: Release) {
    this.#release = release;
  }

  async start(): Promise<void> {
    await this.#release.client.admin.createKeyspace(QUORUM, { quorum: {} });
    const steps = this.#ledgers.map((one) => (n: number) => this.#write(...one, `key-${n}`));
    this.#load = underLoad(steps, () => once(this.#over.signal, "abort"));
  }

  async stop(): Promise<void> {
    this.#over.abort();
    await this.#load;
  }

  /** Waits for further writes, then reads all acknowledged ones. @returns a summary */
  async check(client = this.#release.client): Promise<string> {
    let total = 0;
    for (const [name, ledger] of this.#ledgers) {
      const before = ledger.acknowledged().length;
      const isOver = () => this.#over.signal.aborted || this.#failure !== undefined;
      await until(`a write to ${name}`, () => isOver() || ledger.acknowledged().length > before);
      assert.ifError(this.#failure);
      const required = ledger.acknowledged();
      total += required.length;
      assertLedger(ledger, await scanAll(client.keyspace(name), ""), name, required);
    }
    return `${total} writes intact`;
  }

  async #write(name: string, ledger: Ledger, key: string): Promise<void> {
    try {
      await this.#release.client.keyspace(name).put(key, key);
      ledger.record(key, key);
    } catch (error) {
      ledger.record(key, key, "unknown");
      // A quorum write is not retried when its coordinator dies. Nothing else may fail.
      const isUnknown = name === QUORUM && isClientError(error) && error.outcome === "unknown";
      if (isUnknown) count("writes with unknown outcome");
      else this.#failure ??= error;
    }
    await sleep(PAUSE_MS);
  }
}
