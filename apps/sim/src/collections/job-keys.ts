/**
 * The rules for the keys of jobs. Each transaction on a key also stores which jobs have been added with
 * it, and how many attempts those had begun when it cancelled them.
 */
import type { Transaction } from "@titan/client";
import type { Queue } from "@titan/collections/queue";
import type { SimCluster } from "../cluster/sim-cluster.js";

/** For each cancelled or replaced job, the number of attempts that it had begun by then. */
export const CANCELLED = "receipt/cancelled/";
/** For each key, the IDs and names of its last two jobs. No earlier one can be left. */
const HOLDERS = "holder/";
/** A handler starts with half of its lease left, and this is less than that. */
const CERTAIN_LEASE_MS = 600;

interface Holder {
  readonly id: string;
  readonly name: string;
}

/** One transaction's calls on one key. */
export class KeyCalls {
  readonly #tx: Transaction;
  readonly #queue: ReturnType<Queue<string>["in"]>;
  readonly #root: string;
  readonly #key: string;

  constructor(tx: Transaction, queue: Queue<string>, key: string) {
    const { name } = queue;
    this.#tx = tx;
    this.#queue = queue.in(tx);
    this.#root = name.startsWith("{") ? `${name}~queue` : `${name}~queue{${name}}`;
    this.#key = key;
  }

  /** @returns whether the job was added */
  async add(name: string, delayMs: number, replace: boolean): Promise<boolean> {
    const key = this.#key;
    const { all, live } = await this.#holders();
    if (replace) this.#noteCancellation(live);
    const id = await this.#queue.add(name, { key, delayMs, replace });
    if (all.some((holder) => holder.id === id)) return false;
    const earlier = live.filter(({ attempts }) => attempts > 0);
    this.#tx.put(HOLDERS + key, JSON.stringify([...earlier, { id, name }]));
    return true;
  }

  async cancel(): Promise<void> {
    this.#noteCancellation((await this.#holders()).live);
    await this.#queue.cancel(this.#key);
  }

  #noteCancellation(live: readonly (Holder & { attempts: number })[]): void {
    for (const { name, attempts } of live) this.#tx.put(CANCELLED + name, String(attempts));
  }

  /** The queue's pointers tell which jobs still exist, and their attempts (docs/formats/queue.md). */
  async #holders() {
    const pointerKeys = ["key", "run"].map((part) => `${this.#root}#${part}#${this.#key}`);
    const [stored, ...pointers] = await this.#tx.getMany([HOLDERS + this.#key, ...pointerKeys]);
    const all = JSON.parse(stored ?? "[]") as Holder[];
    const live = all.flatMap(({ id, name }) => {
      const pointer = pointers.find((one) => one?.includes(id));
      return pointer === undefined ? [] : { id, name, attempts: Number(pointer.split(/[#!]/)[2]) };
    });
    return { all, live };
  }
}

/** Checks that no job starts while another of its key certainly has its lease. */
export class Overlaps {
  readonly #cluster: SimCluster;
  readonly #running = new Set<{ key: string; name: string; startedMs: number }>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /**
   * @param areClocksSound whether all workers agree on when a lease ends
   * @returns the function to call when the handler ends
   */
  start(key: string, name: string, areClocksSound: boolean): () => void {
    const { world } = this.#cluster;
    const run = { key, name, startedMs: world.nowMs };
    for (const other of areClocksSound ? this.#running : []) {
      if (other.key !== key || run.startedMs - other.startedMs > CERTAIN_LEASE_MS) continue;
      world.fail("one job of a key at a time", `${name} starts while ${other.name} is running`);
    }
    this.#running.add(run);
    return () => this.#running.delete(run);
  }
}
