/**
 * Records every write of a recovery simulation, and checks snapshots and backups against them. Each of
 * those must be a *cut*: the state of all shards at one instant.
 *
 * Each write also stores a *receipt* key under every hash tag that it uses. The receipts in a cut
 * therefore show which writes it contains, and so what values all other keys must have.
 */
import type { Result } from "@titan/testkit/transactions";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { seconds } from "../notes.js";

const KEYSPACE_BYTES = 2;
/** An account with this balance has no key, so that keys are often created and deleted. */
export const OPENING_BALANCE = 2;

export type Contents = ReadonlyMap<string, string>;

export interface Write {
  readonly id: string;
  readonly receipts: readonly string[];
  /** The accounts of a transfer: it takes one from the first and gives it to the second. */
  readonly accounts: readonly string[];
  readonly beganMs: number;
  acknowledgedMs: number;
  isRefused: boolean;
  /** The revision at which each shard wrote a receipt. */
  readonly applied: Map<number, number>;
}

/** What is known about the instant of a cut. */
export interface CutFacts {
  /** The true time at which it was requested. */
  readonly requestedMs?: number;
  /** The true time by which it was taken. */
  readonly completedMs?: number;
  /** The revision of each shard. */
  readonly revisions?: readonly number[];
}

const logs = new WeakMap<SimCluster, WriteLog>();

/** Returns the cluster's write log. `cluster.shardTags` must be set before the first call. */
export function writesOf(cluster: SimCluster): WriteLog {
  const log = logs.get(cluster) ?? new WriteLog(cluster);
  logs.set(cluster, log);
  return log;
}

export class WriteLog {
  readonly accounts: readonly string[];
  readonly #cluster: SimCluster;
  readonly #writes: Write[] = [];
  readonly #byReceipt = new Map<string, Write>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    cluster.onWrite = (shard, revision, storeKey) => this.#onApplied(shard, revision, storeKey);
    const tags = cluster.shardTags;
    this.accounts = [...tags, ...tags].map((tag, at) => `account/${at}${tag}`);
  }

  begin(id: string, tags: readonly string[], accounts: readonly string[] = []): Write {
    const write = {
      id,
      receipts: [...new Set(tags)].map((tag) => `receipt/${id}${tag}`),
      accounts,
      beganMs: this.#cluster.world.nowMs,
      acknowledgedMs: Infinity,
      isRefused: false,
      applied: new Map<number, number>(),
    };
    this.#writes.push(write);
    for (const receipt of write.receipts) this.#byReceipt.set(receipt, write);
    return write;
  }

  end(write: Write, outcome: Result<unknown>["outcome"]): void {
    if (outcome === "ok") write.acknowledgedMs = this.#cluster.world.nowMs;
    write.isRefused = outcome === "not-applied";
  }

  #onApplied(shard: number, revision: number, storeKey: Uint8Array): void {
    const key = Buffer.from(storeKey.subarray(KEYSPACE_BYTES)).toString();
    this.#byReceipt.get(key)?.applied.set(shard, revision);
  }

  /** The writes of which `contents` has some receipts, but not all. */
  partialWrites(contents: Contents): Write[] {
    return this.#writes.filter(({ receipts }) => {
      const found = receipts.filter((key) => contents.has(key)).length;
      return found > 0 && found < receipts.length;
    });
  }

  /** Checks that `contents` is the state of all shards at one instant. */
  checkCut(source: string, contents: Contents, facts: CutFacts = {}): void {
    const { requestedMs = 0, completedMs = Infinity, revisions } = facts;
    const held = this.checkTransactions(source, contents);
    const lastBeganMs = Math.max(0, ...[...held].map(({ beganMs }) => beganMs));
    if (lastBeganMs > completedMs) {
      this.#fail("equal to its cut", `${source} has a write that began after the cut's time`);
    }
    for (const write of this.#writes) {
      const { id, acknowledgedMs } = write;
      const isHeld = held.has(write);
      if (revisions !== undefined && isHeld !== isAppliedBy(write, revisions)) {
        const cut = `the cut at the revisions ${revisions.join(", ")}`;
        this.#fail(
          "equal to its cut",
          `${source} ${isHeld ? "has" : "lacks"} ${id}, unlike ${cut}`,
        );
      }
      if (isHeld) continue;
      const lacks = `${source} lacks ${id}, which was acknowledged at ${seconds(acknowledgedMs)}`;
      if (acknowledgedMs < lastBeganMs) {
        const later = [...held].find(({ beganMs }) => beganMs === lastBeganMs);
        this.#fail("real-time order", `${lacks}, but has ${later?.id}, which began later`);
      }
      if (acknowledgedMs < requestedMs) this.#fail("fresh cuts", `${lacks}, before the request`);
    }
    const isOverlaid = (write: Write): boolean =>
      [...write.applied].some(([shard, revision]) => revision > (revisions?.[shard] ?? Infinity));
    if ([...held].some(isOverlaid)) this.#cluster.count("recovery: cuts with an overlay");
  }

  /** Checks that no write is only partly in `contents`. @returns the writes that it contains */
  checkTransactions(source: string, contents: Contents): ReadonlySet<Write> {
    const balanceOf = (account: string): number => Number(contents.get(account) ?? OPENING_BALANCE);
    const balances = this.accounts.map(balanceOf);
    const total = OPENING_BALANCE * balances.length;
    if (balances.reduce((sum, balance) => sum + balance) !== total) {
      this.#fail("bank total", `in ${source}, ${balances.join(" + ")} is not ${total}`);
    }
    for (const { id } of this.partialWrites(contents)) {
      this.#fail("whole transactions", `${source} has only a part of ${id}`);
    }
    const held = new Set<Write>();
    for (const [key, value] of contents) {
      if (this.accounts.includes(key)) continue;
      const write = this.#byReceipt.get(key);
      if (write?.id === value && !write.isRefused) held.add(write);
      else this.#fail("true outcomes", `${source} has ${key}=${value}, which was not written`);
    }
    for (const account of this.accounts) {
      const count = (side: number): number =>
        [...held].filter(({ accounts }) => accounts[side] === account).length;
      const expected = OPENING_BALANCE - count(0) + count(1);
      if (balanceOf(account) === expected) continue;
      const problem = `${account} has ${balanceOf(account)}, but its receipts give ${expected}`;
      this.#fail("bank total", `in ${source}, ${problem}`);
    }
    return held;
  }

  #fail(checker: string, message: string): void {
    this.#cluster.world.fail(checker, message);
  }
}

/**
 * Whether a write had committed by `revisions`. One shard's receipt proves that, because the deciding
 * shard writes its receipt with the commit, before any other shard does.
 */
function isAppliedBy({ applied }: Write, revisions: readonly number[]): boolean {
  return [...applied].some(([shard, revision]) => revision <= (revisions[shard] ?? 0));
}
