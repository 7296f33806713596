/**
 * Repeatedly kills a node with SIGKILL under concurrent writers. After each restart, every writer's
 * keys must reflect its last acknowledged write or its unanswered one.
 *
 * Each writer owns a few keys of one shard, and has one write in progress: a put, a delete, or a
 * batch over all of its keys. The ledger records a writer's keys as one row, so a partly applied
 * batch shows as a value that nobody wrote.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Ledger } from "@titan/testkit/history";
import { TestRandom } from "@titan/testkit/world";
import { assertLedger } from "../harness/load.js";
import { type SpawnedNode, withSpawnedNode } from "./spawned-node.js";
import { bytes, connect, type TestClient } from "./test-node.js";

const ROWS = Array.from({ length: 64 }, (_, writer) => `{w${writer}}/`);
const COLUMNS = [0, 1, 2, 3];
const ABSENT = "-";
/** A round ends after a random number of answers, up to this many, plus a short random delay. */
const MAX_ROUND_ANSWERS = 500;
const MAX_ROUND_MS = 500;
const MAX_EXTRA_MS = 10;
const MAX_START_KILL_MS = 250;

type Kv = TestClient["kv"];

export class KillLoop {
  /** `killsInStart` are kills during a recovery, before the node served again. */
  readonly #report = { acknowledged: 0, unanswered: 0, killsInStart: 0, slowestStartMs: 0 };
  readonly #args: readonly string[];
  readonly #random: TestRandom;
  readonly #ledger = new Ledger();
  #values = 0;

  constructor(directory: string, seed: number) {
    this.#args = ["--data-dir", directory, "--shards", "4", "--log-level", "warn"];
    this.#random = new TestRandom(seed);
    for (const row of ROWS) this.#ledger.record(row, COLUMNS.map(() => ABSENT).join());
  }

  /** @throws at the first violation */
  async run(rounds: number) {
    for (let round = 0; round < rounds; round += 1) {
      const args = [...this.#args, "--sync", this.#random.pick(["always", "interval", "never"])];
      if (this.#random.chance(0.15)) {
        await withSpawnedNode(args, () => sleep(this.#random.nextInt(MAX_START_KILL_MS)));
        this.#report.killsInStart += 1;
      }
      await this.#restart(args, `round ${round}`, (kv, node) => this.#writeAndKill(kv, node));
    }
    await this.#restart(this.#args, "the end", () => undefined);
    return this.#report;
  }

  #restart(args: readonly string[], when: string, work: (kv: Kv, node: SpawnedNode) => unknown) {
    const startedMs = performance.now();
    return withSpawnedNode(args, async (node) => {
      const { kv, channel } = connect(await node.listening);
      const report = this.#report;
      report.slowestStartMs = Math.max(report.slowestStartMs, performance.now() - startedMs);
      try {
        await this.#verify(kv, `${when}, seed ${this.#random.seed}`);
        await work(kv, node);
      } finally {
        channel.close();
      }
    });
  }

  async #writeAndKill(kv: Kv, { child }: SpawnedNode): Promise<void> {
    const target = this.#report.acknowledged + 1 + this.#random.nextInt(MAX_ROUND_ANSWERS);
    let hasEnough = (): void => undefined;
    const enough = new Promise<void>((resolve) => {
      hasEnough = resolve;
    });
    const loops = ROWS.map(async (row) => {
      try {
        for (;;) {
          await this.#write(kv, row);
          if (++this.#report.acknowledged >= target) hasEnough();
        }
      } catch (error) {
        // Only the kill may fail a write.
        if (!child.killed) throw error;
        this.#report.unanswered += 1;
      }
    });
    await Promise.race([enough, sleep(MAX_ROUND_MS), ...loops]);
    await sleep(this.#random.between(0, MAX_EXTRA_MS));
    child.kill("SIGKILL");
    await Promise.all(loops);
  }

  async #write(kv: Kv, row: string): Promise<void> {
    const [kind, column] = [this.#random.nextInt(10), this.#random.pick(COLUMNS)];
    const value = String(++this.#values);
    const entry = (at: number) => ({ key: bytes(row + at), value: bytes(value) });
    const operations = COLUMNS.map((at) => ({
      operation: { $case: "put" as const, value: entry(at) },
    }));
    const cells = this.#ledger.get(row)!.split(",");
    const [next, call] =
      kind < 7
        ? [cells.with(column, value), kv.put(entry(column))]
        : kind < 8
          ? [cells.with(column, ABSENT), kv.delete({ key: bytes(row + column) })]
          : [cells.fill(value), kv.batch({ operations })];
    this.#ledger.record(row, next.join(), "unknown");
    await call;
    this.#ledger.record(row, next.join());
  }

  async #verify(kv: Kv, when: string): Promise<void> {
    const stored = new Map<string, string>();
    for await (const { entries } of kv.scan({})) {
      for (const { key, value } of entries)
        stored.set(Buffer.from(key).toString(), Buffer.from(value).toString());
    }
    const cellsOf = (row: string) => COLUMNS.map((column) => stored.get(row + column) ?? ABSENT);
    const found = ROWS.map((row) => [row, cellsOf(row).join()] as const);
    assertLedger(this.#ledger, found, when);
    // Values that were read after a restart must survive later restarts.
    for (const [row, cells] of found) this.#ledger.record(row, cells);
    for (const row of ROWS) for (const column of COLUMNS) stored.delete(row + column);
    assert.deepEqual([...stored.keys()], [], `${when} has invented keys`);
  }
}
