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

type Store = KeyValueStore<User>;

/** A user's own store, which a further member of the interface would break. */
export declare class OwnStore implements KeyValueStore<User>, OfStore<User>, OfFetch<User> {
  get: Store["get"];
  getEntry: Store["getEntry"];
  getMany: Store["getMany"];
  has: Store["has"];
  put: Store["put"];
  putMany: Store["putMany"];
  delete: Store["delete"];
  batch: Store["batch"];
  cas: Store["cas"];
  txn: Store["txn"];
  transaction: Store["transaction"];
  update: Store["update"];
  increment: Store["increment"];
  expire: Store["expire"];
  persist: Store["persist"];
  take: Store["take"];
  deleteRange: Store["deleteRange"];
  entries: Store["entries"];
  keys: Store["keys"];
  values: Store["values"];
  watch: Store["watch"];
  close: Store["close"];
  view: Store["view"];
  [Symbol.asyncDispose](): Promise<void>;
}
