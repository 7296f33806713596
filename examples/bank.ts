/**
 * A bank with transfers, a unique index and an outbox. It runs unchanged on the embedded store and
 * on a cluster. The accounts are a collection, and two kinds of plain keys hold transfers:
 *
 *   receipt:ID  a past transfer   outbox:ID  a transfer that is not yet published
 */
import type { KeyValueStore } from "@titan/client";
import { isCollectionError, openCollection, unchecked } from "@titan/collections";

export interface Account {
  readonly id: string;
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

type Bank = Awaited<ReturnType<typeof openBank>>;

export async function openBank(store: KeyValueStore<unknown>) {
  const accounts = await openCollection(store, "accounts", {
    schema: unchecked<Account>(),
    key: "id",
    indexes: { email: { fields: ["email"], unique: true } },
  });
  return { db: store.view<Transfer>({ values: "json" }), accounts };
}

export async function openAccount({ accounts }: Bank, account: Account): Promise<void> {
  checkAmount(account.balance, 0);
  await accounts.insert({ ...account, email: account.email.toLowerCase() });
}

export async function changeEmail({ accounts }: Bank, id: string, email: string): Promise<void> {
  try {
    await accounts.update(id, (old) => ({ ...existing(id, old), email: email.toLowerCase() }));
  } catch (cause) {
    if (!isCollectionError(cause, "COLLECTION_DUPLICATE")) throw cause;
    throw new Error(`${email} is taken`, { cause });
  }
}

/** @returns false if this transfer was made before */
export async function transfer({ db, accounts }: Bank, order: Transfer): Promise<boolean> {
  const { id, from, to, amount } = order;
  checkAmount(amount, 1);
  if (from === to) throw new RangeError("a transfer needs two accounts");
  return db.transaction(async (tx) => {
    if ((await tx.get(`receipt:${id}`)) !== undefined) return false;
    const found = await accounts.in(tx).getMany([from, to]);
    const [source, target] = [existing(from, found[0]), existing(to, found[1])];
    if (source.balance < amount) throw new Error("insufficient funds");
    checkAmount(target.balance + amount, 0);
    await accounts.in(tx).putMany([
      { ...source, balance: source.balance - amount },
      { ...target, balance: target.balance + amount },
    ]);
    tx.put(`receipt:${id}`, order);
    tx.put(`outbox:${id}`, order);
    return true;
  });
}

/** The sum of all balances at one instant. */
export function total({ db, accounts }: Bank): Promise<number> {
  return db.transaction(async (tx) => {
    let sum = 0;
    for await (const { balance } of accounts.in(tx).iterate()) sum += balance;
    return sum;
  });
}

/** Publishes each transfer at least once. Call it in a loop. @returns how many it published */
export async function relay({ db }: Bank, publish: (id: string) => unknown): Promise<number> {
  const messages = await db.take({ prefix: "outbox:", limit: 100, holdMs: 30_000 });
  for (const { key, value } of messages) {
    await publish(value.id);
    await db.delete(key);
  }
  return messages.length;
}

function existing(id: string, account: Account | undefined): Account {
  if (account === undefined) throw new Error(`there is no account ${id}`);
  return account;
}

function checkAmount(amount: number, least: number): void {
  if (!Number.isSafeInteger(amount) || amount < least)
    throw new RangeError(`invalid amount: ${amount}`);
}
