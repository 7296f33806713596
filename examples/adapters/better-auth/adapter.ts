/** A database adapter for better-auth: `betterAuth({ database: titanAdapter(db) })`. */
import { randomUUID } from "node:crypto";
import type { Key, KeyValueStore, Transaction } from "@titan/bitcask";
import type { BetterAuthOptions } from "better-auth";
import { createAdapterFactory, type DBAdapter } from "better-auth/adapters";
import { saveCookies } from "./cookies.js";
import { Operations, type Scope } from "./operations.js";
import { INDEPENDENT } from "./search.js";
import { openTables, type Table } from "./tables.js";

export interface TitanAdapterOptions {
  /** Begins the name of each collection. A hash tag keeps them on one shard. @default "{auth}" */
  readonly prefix?: string;
  /** The deadline of a transaction, which at sign-up includes hashing the password. @default 30_000 */
  readonly timeoutMs?: number;
}

export function titanAdapter(
  store: Pick<KeyValueStore<unknown, Key, never>, "view">,
  { prefix = "{auth}", timeoutMs = 30_000 }: TitanAdapterOptions = {},
): (options: BetterAuthOptions) => DBAdapter {
  const db = store.view({ keys: "string", values: "json" });
  return (options) => {
    let tables: Promise<Map<string, Table>> | undefined;

    /** better-auth creates adapters synchronously, so the first call opens the tables. */
    function open(): Promise<Map<string, Table>> {
      tables ??= openTables(db, prefix, options).catch((error: unknown) => {
        tables = undefined; // The next call tries again.
        throw error;
      });
      return tables;
    }

    async function table(model: string): Promise<Table> {
      const found = (await open()).get(model);
      if (found === undefined) throw new TypeError(`better-auth's schema has no table ${model}`);
      return found;
    }

    async function newId(model: string): Promise<string | number> {
      if (options.advanced?.database?.generateId !== "serial") return randomUUID();
      // Like an SQL sequence, the counter is not rolled back, and so causes no conflicts.
      return (await db.increment(`${prefix}${model}:last-id`)).value;
    }

    async function inNewTransaction<T>(work: (tx: Transaction<unknown>) => Promise<T>): Promise<T> {
      await open();
      return db.transaction(work, { timeoutMs, ...INDEPENDENT });
    }

    /** Titan finds conflicts at the commit and then repeats `work`. Only a committed run keeps its cookies. */
    async function transaction<T>(work: (adapter: DBAdapter) => Promise<T>): Promise<T> {
      const resetCookies = saveCookies();
      try {
        return await inNewTransaction((tx) => {
          resetCookies();
          return work(createAdapter(tx));
        });
      } catch (error) {
        resetCookies();
        throw error;
      }
    }

    function createAdapter(tx?: Transaction<unknown>): DBAdapter {
      const atomically = tx === undefined ? inNewTransaction : oneAtATime(tx);
      return createAdapterFactory({
        config: {
          adapterId: "titan",
          supportsJSON: true,
          supportsArrays: true,
          supportsDates: false,
          transaction: tx === undefined && transaction,
        },
        adapter: ({ getFieldName }) =>
          new Operations({ tx, atomically, table, newId, storedName: getFieldName }),
      })(options);
    }

    return createAdapter();
  };
}

/** Concurrent changes within one transaction do not conflict, so they must not overlap. */
function oneAtATime(tx: Transaction<unknown>): Scope["atomically"] {
  let previous: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = previous.then(() => work(tx));
    previous = result.catch(() => {});
    return result;
  };
}
