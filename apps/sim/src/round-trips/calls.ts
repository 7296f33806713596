/**
 * Defines the typical client calls whose network round trips the simulator counts. They use a sample
 * application: a lending library with collections of members, books and loans.
 */
import type { TitanClient } from "@titan/client";
import type { Release } from "../cluster/release.js";

type Fields = Record<string, unknown>;
export type Library = Awaited<ReturnType<typeof openLibrary>>;

/** What each measured call receives: a connected client, its collections, and other ways to connect. */
export interface Site extends Library {
  /**
   * The same collections on a client that, like the fetch client, sends every request to one node
   * instead of routing by shard. That node is the leader.
   */
  readonly unrouted: Library;
  /** Connects a new client, and opens the collections. */
  readonly open: (hasSchema?: boolean) => Promise<Library>;
}

export type Calls = Record<string, (site: Site) => Promise<unknown>>;

const TEN = Array.from({ length: 10 }, (_, id) => id);
/**
 * A schema whose structure cannot be inspected, so opening a collection must validate stored records.
 */
const OPAQUE = {
  "~standard": {
    version: 1,
    vendor: "sim",
    validate: (value: unknown) => ({ value: value as Fields }),
  },
} as const;

let lastId = TEN.length;

export async function openLibrary(
  { openCollection }: Release,
  db: TitanClient,
  tag: string,
  hasSchema: boolean,
) {
  const options = { key: "id", ...(hasSchema && { schema: OPAQUE }) } as const;
  const members = await openCollection(db, `${tag}members`, {
    ...options,
    indexes: { card: { fields: ["card"], unique: true } },
  });
  const books = await openCollection(db, `${tag}books`, options);
  const loans = await openCollection(db, `${tag}loans`, {
    ...options,
    indexes: { member: { fields: ["member"] }, due: { fields: ["due"] } },
  });
  return { db, key: `${tag}visits`, members, books, loans };
}

export async function fill({ members, books, loans }: Library): Promise<void> {
  await members.putMany(TEN.map((id) => ({ id, card: id })));
  await books.putMany(TEN.map((id) => ({ id })));
  await loans.putMany(TEN.map((id) => ({ id, member: 1, due: id })));
}

const newLoan = (): Fields => ({ id: ++lastId, member: 2, due: lastId });
const lend = (book: Fields | undefined): Fields => ({ ...book, loan: ++lastId });
const page = ({ loans }: Library): Promise<unknown> =>
  loans.by.member.list({ prefix: [1], limit: 5 });

/** Lends the books with these IDs to a member, in one transaction. */
function checkout({ db, members, books, loans }: Library, ids: number[]): Promise<void> {
  return db.transaction(async (tx) => {
    await members.in(tx).get(1);
    await Promise.all(ids.map((id) => books.in(tx).update(id, lend)));
    await loans.in(tx).insert(newLoan());
  });
}

/** The calls that are measured on a cluster of three nodes, by their names in the report. */
export const ON_THREE_NODES: Calls = {
  "Get a key": ({ db, key }) => db.get(key),
  "Put a key": ({ db, key }) => db.put(key, ""),
  "Update a key": ({ db, key }) => db.update(key, (old) => `${old}.`),
  "Get a record": ({ books }) => books.get(1),
  "Unique lookup": ({ members }) => members.by.card.get(1),
  Page: page,
  "Small count": ({ loans }) => loans.by.member.count({ prefix: [1] }),
  Insert: ({ loans }) => loans.insert(newLoan()),
  "Update a record": ({ books }) => books.update(1, lend),
  Checkout: (site) => checkout(site, [1]),
  "Checkout of ten at once": (site) => checkout(site, TEN),
  "Checkout without routing": ({ unrouted }) => checkout(unrouted, [1]),
  "Transaction of ten unique lookups": ({ db, members }) =>
    db.transaction((tx) => Promise.all(TEN.map((card) => members.in(tx).by.card.get(card)))),
  "Read-only transaction of ten gets": ({ db, books }) =>
    db.transaction((tx) => Promise.all(TEN.map((id) => books.in(tx).get(id))), { readOnly: true }),
  "Connect, open three, page": ({ open }) => open().then(page),
  "The same with opaque schemas": ({ open }) => open(true).then(page),
};

export const ON_SIX_NODES: Calls = { "Page on six nodes": page };
