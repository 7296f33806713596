/**
 * Compiled, never run. Each package's built declarations have their own copy of `KeyValueStore`, as
 * separate installations do, and every backend must fit every copy.
 */
import { Bitcask, type KeyValueStore as OfStore, REMOVE, type TitanStore } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import {
  type KeyValueStore,
  type TitanStore as OfClient,
  type StoredEntry,
  TitanClient,
} from "@titan/client";
import { TitanClient as FetchClient, type KeyValueStore as OfFetch } from "@titan/client/fetch";
import { createTestServer } from "@titan/client/testing";
import { titanDriver } from "@titan/client/unstorage";
import { z } from "zod";

interface User {
  name: string;
}
type EveryCopy<V, K extends string | Uint8Array = string> = KeyValueStore<V, K> &
  OfStore<V, K> &
  OfFetch<V, K>;

const json = { values: "json" } as const;
const store = await Bitcask.open<User>("data", json);
const shared = await openShared<User>("data", json);
const client = new TitanClient<User>(json);
const web = new FetchClient<User>({ ...json, url: "http://127.0.0.1:7480" });
const fake = createTestServer().client().view<User>(json);

[store, shared, client, web, fake] satisfies EveryCopy<User>[];
[store, shared, client, web, fake] satisfies OfStore<unknown, string, never>[];
const bytes = { values: "bytes", keys: "bytes" } as const;
[store.view(bytes), shared.view(bytes), client.view(bytes)] satisfies EveryCopy<
  Uint8Array,
  Uint8Array
>[];
const counted = { values: z.object({ count: z.number().default(0) }) };
[store.view(counted), shared.view(counted), web.view(counted)] satisfies EveryCopy<{
  count: number;
}>[];

// @ts-expect-error: its values are users
store satisfies KeyValueStore<string>;
// @ts-expect-error: its keys are text
client satisfies OfStore<User, Uint8Array>;

declare function first<V>(db: KeyValueStore<V>): V;
[first(store), first(shared), first(client), first(web)] satisfies User[];

export async function portable(db: KeyValueStore<User>): Promise<void> {
  db satisfies EveryCopy<User>;
  titanDriver({ store: db });
  await db.update("ada", () => REMOVE);
  await db.view(counted).put("visits", {});
  for await (const event of db.watch()) if (event.type === "put") event.value satisfies User;
  for await (const key of db.view({ keys: "bytes" }).keys()) key satisfies Uint8Array;
  for await (const user of db.values({ consistent: false })) user satisfies User;
  const entry = await db.transaction((tx) => tx.getEntry("ada"), { readOnly: true });
  entry satisfies StoredEntry<User> | undefined;
  // @ts-expect-error: a user has a name
  await db.put("ada", {});
  // @ts-expect-error: only stores have this option
  await db.delete("ada", { sync: "always" });
  // @ts-expect-error: only clusters have revisions
  await db.cas("ada", { expected: { revision: 1 }, remove: true });
}

[store, shared, client, web, fake] satisfies (TitanStore<User> & OfClient<User>)[];

export function countAll(db: TitanStore<User>): Promise<number> {
  db satisfies EveryCopy<User> & OfClient<User>;
  return db.view(bytes).count({ prefix: "users/", limit: 10 });
}

type Released = KeyValueStore<User>;

/** A user's own store, with exactly the members that the interface had in release 0.3.0. */
export declare class OwnStore implements KeyValueStore<User>, OfStore<User>, OfFetch<User> {
  get: Released["get"];
  getEntry: Released["getEntry"];
  getMany: Released["getMany"];
  has: Released["has"];
  put: Released["put"];
  putMany: Released["putMany"];
  delete: Released["delete"];
  batch: Released["batch"];
  cas: Released["cas"];
  txn: Released["txn"];
  transaction: Released["transaction"];
  update: Released["update"];
  increment: Released["increment"];
  expire: Released["expire"];
  persist: Released["persist"];
  take: Released["take"];
  deleteRange: Released["deleteRange"];
  entries: Released["entries"];
  keys: Released["keys"];
  values: Released["values"];
  watch: Released["watch"];
  close: Released["close"];
  view: Released["view"];
  [Symbol.asyncDispose](): Promise<void>;
}
