/**
 * A bank with transfers, a unique index and an outbox. It runs unchanged on the embedded store and
 * on a cluster, where its keys are spread over all shards:
 *
 *   account:ID  an account        email:ADDRESS  the ID of the account with that address
 *   receipt:ID  a past transfer   outbox:ID      a transfer that is not yet published
 */
import type { KeyValueStore, Transaction } from "@titan/client";

export interface Account {
  readonly email: string;
  readonly balance: number;
}

export interface Transfer {
  /** Chosen by the caller. A transfer with the same ID happens once, so it is safe to repeat. */
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

type Database = KeyValueStore<Account>;

export async function openAccount(db: Database, id: string, account: Account): Promise<void> {
  checkAmount(account.balance, 0);
  await db.transaction(async (tx) => {
    if (await tx.get(`account:${id}`)) throw new Error(`account ${id} exists`);
    await claimEmail(tx, account.email, id);
    tx.put(`account:${id}`, account);
  });
}

export async function changeEmail(db: Database, id: string, email: string): Promise<void> {
  await db.transaction(async (tx) => {
    const account = await load(tx, id);
    tx.delete(emailKey(account.email));
    await claimEmail(tx, email, id);
    tx.put(`account:${id}`, { ...account, email });
  });
}

/** @returns false if this transfer was made before */
export async function transfer(db: Database, order: Transfer): Promise<boolean> {
  const { id, from, to, amount } = order;
  checkAmount(amount, 1);
  if (from === to) throw new RangeError("a transfer needs two accounts");
  return db.transaction(async (tx: Transaction<Account>) => {
    const transfers = tx.view<Transfer>({ values: "json" });
    const [source, target, receipt] = await Promise.all([
      load(tx, from),
      load(tx, to),
      transfers.get(`receipt:${id}`),
    ]);
    if (receipt !== undefined) return false;
    if (source.balance < amount) throw new Error("insufficient funds");
    checkAmount(target.balance + amount, 0);
    tx.put(`account:${from}`, { ...source, balance: source.balance - amount });
    tx.put(`account:${to}`, { ...target, balance: target.balance + amount });
    transfers.put(`receipt:${id}`, order);
    transfers.put(`outbox:${id}`, order);
    return true;
  });
}

/** The sum of all balances at one instant. */
export function total(db: Database): Promise<number> {
  return db.transaction(async (tx) => {
    let sum = 0;
    for await (const { value } of tx.entries({ prefix: "account:" })) sum += value.balance;
    return sum;
  });
}

/** Publishes each transfer at least once. Call it in a loop. @returns how many it published */
export async function relay(db: Database, publish: (id: string) => unknown): Promise<number> {
  const messages = await db.take({ prefix: "outbox:", limit: 100, holdMs: 30_000 });
  for (const { key } of messages) {
    await publish(key.slice("outbox:".length));
    await db.delete(key);
  }
  return messages.length;
}

async function load(tx: Transaction<Account>, id: string): Promise<Account> {
  const account = await tx.get(`account:${id}`);
  if (account === undefined) throw new Error(`there is no account ${id}`);
  return account;
}

async function claimEmail(tx: Transaction<Account>, email: string, id: string): Promise<void> {
  const index = tx.view({ values: "string" });
  if ((await index.get(emailKey(email))) !== undefined) throw new Error(`${email} is taken`);
  index.put(emailKey(email), id);
}

function emailKey(email: string): string {
  return `email:${email.toLowerCase()}`;
}

function checkAmount(amount: number, least: number): void {
  if (!Number.isSafeInteger(amount) || amount < least)
    throw new RangeError(`invalid amount: ${amount}`);
}
