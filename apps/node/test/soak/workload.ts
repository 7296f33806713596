/** A paced load with a constant amount of live data, and a record of what it has written. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { Ledger } from "@titan/testkit/history";
import type { TestRandom } from "@titan/testkit/world";
import { assertLedger, follow } from "../harness/load.js";
import { describe, say } from "../harness/suite.js";
import { untilKeyspace } from "../harness/trial.js";
import { ACCOUNTS, TOTAL } from "../support/accounts.js";
import { WAIT_MS } from "./sites.js";

/**
 * A Raft log is limited by its number of entries. The hash tag sends all churn to one shard, so
 * that its log reaches the limit early.
 */
export const CHURN_PREFIX = "{busy}/churn/";
/** The history does not count values of 8 KiB or more. */
const CHURN_VALUE_BYTES = 7 * 1024;
const CHURN_KEYS = 128;
const QUEUE_PREFIX = "{queue}/job/";
const QUEUE_LENGTH = 20;
const QUORUM = "carts";
/** The quorum journal keeps 32 MiB of keys. One such key a second fills it in 12 minutes. */
const LONG_KEY_BYTES = 48 * 1024;
const LONG_KEYS = 8;
const SLOTS = 300;
const LEASE_MS = 7 * 86_400_000;

const padded = (number: number): string => String(number).padStart(9, "0");

/**
 * @returns a step that issues all overdue writes together, so that slow calls do not lower the rate
 */
function atRate(perSecond: number, keys: number, write: (key: number) => Promise<void>) {
  const startedMs = performance.now();
  let written = 0;
  return async (): Promise<void> => {
    const due = Math.floor((perSecond * (performance.now() - startedMs)) / 1000) - written;
    await Promise.all(Array.from({ length: Math.min(due, keys) }, () => write(written++ % keys)));
  };
}

export class Workload {
  readonly problems: string[] = [];
  readonly rounds: Record<string, number> = {};
  readonly #client: TitanClient;
  readonly #random: TestRandom;
  readonly #raft = new Ledger();
  readonly #quorum = new Ledger();
  #watchedJobs = QUEUE_LENGTH;
  #watchedExpiries = 0;

  constructor(client: TitanClient, random: TestRandom) {
    this.#client = client;
    this.#random = random;
  }

  async prepare(): Promise<void> {
    await this.#client.admin.createKeyspace(QUORUM, { quorum: true });
    await untilKeyspace(this.#client, QUORUM);
    const slots = Array.from({ length: SLOTS }, (_, at) => `slot/${at}`);
    const jobs = Array.from({ length: QUEUE_LENGTH }, (_, at) => QUEUE_PREFIX + padded(at));
    await this.#put(ACCOUNTS, () => String(TOTAL / ACCOUNTS.length));
    await this.#put([...slots, ...jobs], () => "old");
    const puts = slots.map((key) => ({ type: "put", key, value: "old" }) as const);
    await this.#client.keyspace(QUORUM).batch(puts, { allowNonAtomic: true });
    for (const key of slots) this.#quorum.record(key, "old");
  }

  /** Resolves after the signal, once the watches have reported every job and expiry. */
  async run(durationMs: number, churnBytes: number, signal: AbortSignal): Promise<void> {
    const watching = new AbortController();
    await this.#watch(QUEUE_PREFIX, "put", watching.signal, (key) =>
      assert.equal(key, QUEUE_PREFIX + padded(this.#watchedJobs++)),
    );
    await this.#watch("session/", "expire", watching.signal, () => (this.#watchedExpiries += 1));
    const churn = atRate(churnBytes / CHURN_VALUE_BYTES, CHURN_KEYS, (at) =>
      this.#put([CHURN_PREFIX + at], () => randomBytes(CHURN_VALUE_BYTES / 2).toString("hex")),
    );
    const fillJournal = atRate(1, LONG_KEYS, (at) =>
      this.#writeQuorum(`long/${at}`.padEnd(LONG_KEY_BYTES, "."), String(Date.now())),
    );
    await Promise.all([
      this.#repeat("transfers", 2_000, signal, () => this.#transfer()),
      this.#repeat("jobs", 2_000, signal, (round) => this.#passJob(round)),
      this.#repeat("expiries", 2_000, signal, (round) => this.#putExpiring(round)),
      this.#repeat("carts", 2_000, signal, (round) =>
        this.#writeQuorum(`cart/${round % 10}`, round % 3 === 0 ? undefined : padded(round)),
      ),
      this.#repeat("long keys", 2_000, signal, fillJournal),
      this.#repeat("churn", 1_000, signal, churn),
      this.#repeat("slots", Math.max(2_000, durationMs / SLOTS), signal, (at) => this.#mark(at)),
    ]);
    const { jobs = 0, expiries = 0 } = this.rounds;
    const isSeen = () =>
      this.problems.length > 0 ||
      (this.#watchedJobs === QUEUE_LENGTH + jobs && this.#watchedExpiries === expiries);
    await waitUntil(isSeen, { what: "the watches" }).finally(() => watching.abort());
  }

  /** Asserts that a cluster has exactly the acknowledged writes. */
  async compare(client: TitanClient): Promise<string> {
    for (const [name, expected] of [
      ["default", this.#raft],
      [QUORUM, this.#quorum],
    ] as const) {
      const found = new Map<string, string>();
      for await (const { key, value, ttlMs } of client.keyspace(name).entries()) {
        found.set(key, value);
        const isRight = key.startsWith("lease/")
          ? Math.abs(Date.now() + (ttlMs ?? 0) - Number(value)) < 60_000
          : ttlMs === undefined;
        assert.ok(isRight, `${key.slice(0, 40)} has a time to live of ${ttlMs} ms`);
      }
      assertLedger(expected, found, `the keyspace ${name}`);
    }
    return `${this.#raft.acknowledged().length} Raft keys, ${this.#quorum.acknowledged().length} quorum keys`;
  }

  /** A failure ends only this loop. */
  async #repeat(
    name: string,
    periodMs: number,
    signal: AbortSignal,
    step: (round: number) => Promise<void>,
  ): Promise<void> {
    try {
      for (let round = 0; !signal.aborted; round += 1) {
        await Promise.all([step(round), sleep(periodMs)]);
        this.rounds[name] = round + 1;
      }
    } catch (error) {
      this.#fail(name, error);
    }
  }

  /** Resolves when the watch has begun. */
  #watch(prefix: string, type: string, signal: AbortSignal, see: (key: string) => unknown) {
    return follow(
      this.#client,
      { prefix, signal, giveUpAfterMs: WAIT_MS },
      (change) => change.type === type && see(change.key),
      (error) => this.#fail(`the watch of ${prefix}`, error),
    );
  }

  #fail(name: string, error: unknown): void {
    const problem = `${name} failed: ${describe(error)}`;
    this.problems.push(problem);
    say(problem);
  }

  async #transfer(): Promise<void> {
    const from = this.#random.pick(ACCOUNTS);
    const to = this.#random.pick(ACCOUNTS.filter((key) => key !== from));
    const amount = this.#random.between(1, 100);
    await this.#client.transaction(async (tx) => {
      const [source, target] = await tx.getMany([from, to]);
      tx.put(from, String(Number(source) - amount));
      tx.put(to, String(Number(target) + amount));
    });
    this.#raft.record(from, String(Number(this.#raft.get(from)) - amount));
    this.#raft.record(to, String(Number(this.#raft.get(to)) + amount));
  }

  async #passJob(round: number): Promise<void> {
    await this.#put([QUEUE_PREFIX + padded(round + QUEUE_LENGTH)], () => "new");
    const [job] = await this.#client.take({ prefix: QUEUE_PREFIX });
    const oldest = QUEUE_PREFIX + padded(round);
    assert.equal(job?.key, oldest);
    this.#raft.record(oldest, undefined);
  }

  /** Sessions expire during the run. Leases outlive it, and have their deadline as their value. */
  async #putExpiring(round: number): Promise<void> {
    await this.#client.put(`session/${round}`, "open", { ttlMs: 5_000 });
    if (round % 10 !== 0) return;
    const [key, value] = [`lease/${round % 100}`, String(Date.now() + LEASE_MS)];
    await this.#client.put(key, value, { ttlMs: LEASE_MS });
    this.#raft.record(key, value);
  }

  /** A slot is overwritten once, so that no later write hides a change that the backup has lost. */
  async #mark(round: number): Promise<void> {
    if (round >= SLOTS) return;
    await this.#put([`slot/${round}`], () => "new");
    await this.#writeQuorum(`slot/${round}`, "new");
  }

  async #put(keys: readonly string[], nextValue: () => string): Promise<void> {
    const puts = keys.map((key) => ({ type: "put", key, value: nextValue() }) as const);
    await this.#client.batch(puts);
    for (const { key, value } of puts) this.#raft.record(key, value);
  }

  /** A kill may leave the outcome of a quorum write unknown, so it is repeated. */
  async #writeQuorum(key: string, value: string | undefined): Promise<void> {
    const keyspace = this.#client.keyspace(QUORUM);
    const write = async (): Promise<true> => {
      await (value === undefined ? keyspace.delete(key) : keyspace.put(key, value));
      return true;
    };
    await waitUntil(write, { what: "a quorum write", timeoutMs: WAIT_MS });
    this.#quorum.record(key, value);
  }
}
