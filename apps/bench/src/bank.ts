/** The accounts of the transfer benchmarks. A balance is a 32-bit integer. */
import { Random } from "./embedded/key-space.js";

/** Reads two accounts and moves one unit between them, in one transaction. */
export type Transfer = (from: string, to: string) => Promise<unknown>;

export const ACCOUNTS = { low: 10_000, high: 10 } as const;
export type Contention = keyof typeof ACCOUNTS;

export const OPENING_BALANCE: Buffer = Buffer.alloc(4);

function balanceOf(value: Uint8Array | null | undefined): number {
  if (value === undefined || value === null) throw new Error("an account is missing");
  return Buffer.prototype.readInt32LE.call(value, 0) as number;
}

export function plus(value: Uint8Array | null | undefined, amount: number): Buffer {
  const sum = Buffer.allocUnsafe(4);
  sum.writeInt32LE(balanceOf(value) + amount);
  return sum;
}

interface Transaction {
  getMany(keys: string[]): Promise<readonly (Uint8Array | undefined)[]>;
  put(key: string, value: Buffer): unknown;
}

export function transferIn(db: {
  transaction(work: (tx: Transaction) => Promise<void>): Promise<unknown>;
}): Transfer {
  return (from, to) =>
    db.transaction(async (tx) => {
      const [source, target] = await tx.getMany([from, to]);
      tx.put(from, plus(source, -1));
      tx.put(to, plus(target, 1));
    });
}

/** Chooses transfers, and checks that the store has applied each exactly once. */
export class Bank {
  readonly keys: readonly string[];
  readonly #balances: number[];
  readonly #random = new Random(1);

  constructor(contention: Contention) {
    this.#balances = Array.from({ length: ACCOUNTS[contention] }, () => 0);
    this.keys = this.#balances.map((_, at) => `${contention}-${at}`.padEnd(16, "."));
  }

  run(transfer: Transfer): Promise<unknown> {
    const { keys } = this;
    const from = this.#random.nextInt(keys.length);
    const to = (from + 1 + this.#random.nextInt(keys.length - 1)) % keys.length;
    (this.#balances[from] as number) -= 1;
    (this.#balances[to] as number) += 1;
    return transfer(keys[from] as string, keys[to] as string);
  }

  check(account: number, value: unknown): void {
    const [actual, expected] = [balanceOf(value as Uint8Array), this.#balances[account]];
    if (actual !== expected) throw new Error(`account ${account} has ${actual}, not ${expected}`);
  }
}
