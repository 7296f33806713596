/**
 * The calls of the collections workload, each with a model of its result and its effect.
 *
 * Two versions of an application share the data. The *newer version* has a schema migration that adds
 * the field `shelf`, and the older one keeps writing records without it.
 */
import type { CallOptions } from "@titan/client";
import type { Records } from "@titan/collections";
import type { TestRandom } from "@titan/testkit/world";

export interface Item {
  readonly id: number;
  /** Unique to the write that produced this item. */
  readonly version: string;
  readonly email: string;
  readonly group: number;
  readonly rank: number;
  /** Only the newer version writes it, and its migration derives it from `group`. */
  readonly shelf?: number;
}

/** The model of one collection. */
export interface Table {
  /** By primary key. */
  readonly items: readonly (Item | undefined)[];
  /** Whether the index `rank`, which is added and dropped during a run, answers queries. */
  readonly hasRank: boolean;
}

const TOP_RANKS = [2, 3, 4];

export const FIRST_INDEXES = {
  email: { fields: ["email"], unique: true },
  group: { fields: ["group", "rank"] },
  top: { fields: ["group", "rank"], where: { rank: TOP_RANKS } },
  // This index exists before the migration that fills it, so no index build can hide a query that
  // is answered too early.
  shelf: { fields: ["shelf", "rank"] },
} as const;
export const ALL_INDEXES = { ...FIRST_INDEXES, rank: { fields: ["rank"] } } as const;
export type Items = Records<Item, Item, "id", typeof ALL_INDEXES>;

export interface Action {
  readonly text: string;
  readonly isWrite?: true;
  readonly needsRank?: boolean;
  /** Whether the newer version makes the call. */
  readonly isUpgraded?: boolean;
  run(items: Items, options: CallOptions): Promise<string>;
  model(table: Table): readonly [answer: string, next: Table];
}

export interface Query {
  /** Without one, the query is by primary key. */
  readonly index: "group" | "top" | "rank" | "shelf" | undefined;
  readonly group: number;
  /** Whether the query merges all groups with `anyOf`, instead of reading `group`. */
  readonly isMerged?: boolean;
  /** What its first page leaves out. Counts ignore it. */
  readonly offset?: number;
  readonly reverse: boolean;
  readonly limit: number;
  /** The last record of the previous page, and that page's cursor. */
  readonly after?: { readonly item: Item; readonly cursor: string };
}

/** Few enough IDs that calls often conflict. */
export const IDS = 7;
const EMAILS = 12;
const GROUPS = 2;
const RANKS = 5;
const REMOVE = Symbol.for("titan.remove") as never;
/** The libraries are bundled apart from the simulator, so it makes the value of `anyOf` itself. */
const VALUE_SET = Symbol.for("titan.valueSet");
const NOT_READY = "not ready";
const FIRST_SHELF = 10;
/** The answer of a call that is refused because records lack the migration. */
export const NOT_MIGRATED = "not migrated";

/** The migration is not idempotent, so running it twice gives a wrong shelf. */
export const MIGRATION = {
  name: "shelves",
  up: (item: Item): Item => ({ ...item, shelf: FIRST_SHELF + (item.shelf ?? item.group) }),
  olderVersions: "allow",
} as const;

/** The error that the workload's callbacks throw. Its message holds the values that they read. */
export class Refusal extends Error {}

export function anyItem(random: TestRandom, version: string): Item {
  const [id, email] = [random.nextInt(IDS), `e${random.nextInt(EMAILS)}`];
  return { id, version, email, group: random.nextInt(GROUPS), rank: random.nextInt(RANKS) };
}

export function anyQuery(random: TestRandom, mayUseRank: boolean): Query {
  return {
    index: random.pick([undefined, "group", "top", mayUseRank ? "rank" : "group"]),
    group: random.nextInt(GROUPS),
    reverse: random.chance(0.5),
    limit: random.pick([1, 2, 2, 3, IDS, IDS]),
  };
}

export function anyWrite(random: TestRandom, item: Item): Action {
  return random.pick([
    () => insert(item),
    () => insert(item),
    () => insert(item),
    () => put(item),
    () => putMany([item, anyItem(random, `${item.version}b`)]),
    () => remove(item.id),
    () => (random.chance(0.5) ? remove(item.id) : deleteMany("group", item.group, item.id)),
    () => update(item, "replace"),
    () => update(item, random.pick(["replace", "remove", "keep", "throw"])),
  ])();
}

export function anyRead(random: TestRandom, item: Item, query: Query): Action {
  return random.pick([
    () => get(item.id),
    () => lookUp(item.email),
    () => lookUp(item.email),
    () => update(item, "keep"),
    () => update(item, "throw"),
    () => page(query),
    () => count(query),
  ])();
}

/**
 * A random call of the newer version, which must see `shelf` in every record, whichever version
 * wrote it.
 */
export function anyUpgraded(
  random: TestRandom,
  item: Item,
  like: Query,
  mayWrite: boolean,
): Action {
  const query = { ...like, index: "shelf", group: item.group } as const;
  if (!mayWrite || random.chance(0.6)) return random.pick([page, count])(query);
  if (random.chance(0.5)) return deleteMany("shelf", item.group, item.id);
  const write = random.chance(0.5) ? put(withShelf(item)) : update(withShelf(item), "replace");
  return { ...write, text: `${write.text} with its shelf`, isUpgraded: true };
}

function withShelf(item: Item): Item {
  return { ...item, shelf: FIRST_SHELF + item.group };
}

/** Converts an expected error into the text that the model returns for it. */
export function answerOf(error: unknown): string {
  if (error instanceof Refusal) return error.message;
  const { code, index = "id" } = Object(error) as { code?: string; index?: string };
  if (code === "COLLECTION_DUPLICATE") return `duplicate ${index}`;
  if (code === "COLLECTION_INDEX_NOT_READY" && index === "rank") return NOT_READY;
  if (code === "COLLECTION_INDEX_NOT_READY" && index === "shelf") return NOT_MIGRATED;
  throw error;
}

export function versionOf(item: Item | undefined): string {
  return item?.version ?? "none";
}

function show({ id, version, email, group, rank }: Item): string {
  return `${id}=${version}(${email} g${group} r${rank})`;
}

function stored(table: Table, added: readonly Item[], answer = "ok"): readonly [string, Table] {
  const items = table.items.map((old, id) => added.findLast((item) => item.id === id) ?? old);
  const emails = items.flatMap((item) => item?.email ?? []);
  if (new Set(emails).size < emails.length) return ["duplicate email", table];
  return [answer, { ...table, items }];
}

function without(table: Table, id: number): Table {
  return table.items[id] ? { ...table, items: table.items.with(id, undefined) } : table;
}

function insert(item: Item): Action {
  return {
    text: `insert ${show(item)}`,
    isWrite: true,
    run: (items, options) => items.insert(item, options).then(() => "ok"),
    model: (table) => (table.items[item.id] ? ["duplicate id", table] : stored(table, [item])),
  };
}

export function put(item: Item): Action {
  return {
    text: `put ${show(item)}`,
    isWrite: true,
    run: (items, options) => items.put(item, options).then(() => "ok"),
    model: (table) => stored(table, [item]),
  };
}

export function putMany(added: readonly Item[]): Action {
  return {
    text: `put ${added.map(show).join(" and ")}`,
    isWrite: true,
    run: (items, options) => items.putMany(added, options).then(() => "ok"),
    model: (table) => stored(table, added),
  };
}

export function remove(id: number): Action {
  return {
    text: `delete ${id}`,
    isWrite: true,
    run: async (items, options) => String(await items.delete(id, options)),
    model: (table) => [String(table.items[id] !== undefined), without(table, id)],
  };
}

/** @param onlyId outside a transaction, a deletion is atomic only if it can match just one record */
export function deleteMany(index: "group" | "shelf", group: number, onlyId?: number): Action {
  const filter = ({ id }: Item): boolean => id === (onlyId ?? id);
  const query = { prefix: prefixOf({ index, group }), ...(onlyId !== undefined && { filter }) };
  const countOf = (error: unknown): number => {
    // If the call fails after its only deletion, it has had its whole effect.
    const { code, written } = Object(error) as { code?: string; written: number };
    if (code === "COLLECTION_PARTLY_WRITTEN") return written;
    throw error;
  };
  return {
    text: `delete ${onlyId ?? "all"} by ${index} ${group}`,
    isWrite: true,
    isUpgraded: index === "shelf",
    run: async (items, options) =>
      String(await items.by[index].deleteMany({ ...options, ...query } as object).catch(countOf)),
    model(table) {
      const ids = table.items.flatMap((one) => (one?.group === group && filter(one) ? one.id : []));
      return [String(ids.length), ids.reduce(without, table)];
    },
  };
}

export function update(item: Item, how: "replace" | "remove" | "keep" | "throw"): Action {
  return {
    text: `update to ${how} ${how === "replace" ? show(item) : item.id}`,
    ...((how === "replace" || how === "remove") && { isWrite: true }),
    async run(items, options) {
      let seen = "";
      const change = (old: Item | undefined): Item | undefined => {
        seen = versionOf(old);
        if (how === "throw") throw new Refusal(seen);
        return { replace: item, remove: REMOVE, keep: undefined }[how];
      };
      const result = await items.update(item.id, change, options);
      return how === "keep" ? versionOf(result) : seen;
    },
    model(table) {
      const seen = versionOf(table.items[item.id]);
      if (how === "replace") return stored(table, [item], seen);
      return [seen, how === "remove" ? without(table, item.id) : table];
    },
  };
}

function get(id: number): Action {
  return {
    text: `get ${id}`,
    run: async (items, options) => versionOf(await items.get(id, options)),
    model: (table) => [versionOf(table.items[id]), table],
  };
}

export function lookUp(email: string): Action {
  return {
    text: `look up ${email}`,
    run: async (items, options) => versionOf(await items.by.email.get(email, options)),
    model: (table) => [versionOf(table.items.find((item) => item?.email === email)), table],
  };
}

/** @param onNext receives the query of the next page, if there is one */
export function page(query: Query, onNext?: (next: Query) => void): Action {
  return {
    ...querying(`list from ${offsetOf(query)}`, query, (all) => {
      const rest = all.slice(offsetOf(query));
      return renderPage(rest.slice(0, query.limit), rest.length > query.limit);
    }),
    async run(items, options) {
      const { items: found, cursor } = await indexOf(items, query).list(
        pageArgumentOf(query, options),
      );
      const item = found.at(-1);
      if (cursor !== undefined && item) onNext?.({ ...query, after: { item, cursor } });
      return renderPage(found, cursor !== undefined);
    },
  };
}

/** Yields each page of a live query in the form in which `page` answers. */
export async function* livePages(
  items: Items,
  query: Query,
  signal: AbortSignal,
): AsyncGenerator<string> {
  for await (const shown of indexOf(items, query).live(pageArgumentOf(query, { signal }))) {
    yield renderPage(shown.items, shown.cursor !== undefined);
  }
}

function renderPage(items: readonly Item[], hasMore: boolean): string {
  return `[${items.map(versionOf).join(" ")}${hasMore ? " ..." : ""}]`;
}

export function count(query: Query): Action {
  return {
    ...querying("count", query, (all) => String(Math.min(all.length, query.limit))),
    run: async (items, options) =>
      String(await indexOf(items, query).count(argumentOf(query, options))),
  };
}

function indexOf(items: Items, { index }: Query): Pick<Items, "list" | "count" | "live"> {
  return index === undefined ? items : items.by[index];
}

function argumentOf(query: Query, options: CallOptions): object {
  const { index, isMerged, reverse, limit, after } = query;
  const own = prefixOf(query);
  const all = Array.from({ length: GROUPS }, (_, group) => prefixOf({ index, group })).flat();
  const prefix = isMerged && own.length > 0 ? [{ [VALUE_SET]: "anyOf", values: all }] : own;
  return { ...options, prefix, reverse, limit, cursor: after?.cursor };
}

function pageArgumentOf(query: Query, options: CallOptions): object {
  return { ...argumentOf(query, options), offset: offsetOf(query) };
}

function offsetOf({ offset = 0, after }: Query): number {
  return after === undefined ? offset : 0;
}

function prefixOf({ index, group }: Pick<Query, "index" | "group">): number[] {
  if (index === "shelf") return [FIRST_SHELF + group];
  return index === "group" || index === "top" ? [group] : [];
}

function querying(
  verb: string,
  { index, group, isMerged, reverse, limit, after }: Query,
  answer: (matches: readonly Item[]) => string,
): Omit<Action, "run"> {
  const isOfGroup = index === "group" || index === "top" || index === "shelf";
  const position = ({ id, rank }: Item): number =>
    (reverse ? -1 : 1) * (index === undefined ? id : rank * IDS + id);
  const matches = (item: Item | undefined): item is Item =>
    item !== undefined &&
    (!isOfGroup || isMerged === true || item.group === group) &&
    (index !== "top" || TOP_RANKS.includes(item.rank)) &&
    (after === undefined || position(item) > position(after.item));
  const source = isOfGroup ? `${index} ${isMerged ? "of all groups" : group}` : (index ?? "id");
  return {
    text: `${verb} ${limit} by ${source}${reverse ? " down" : ""}${after ? ` after ${show(after.item)}` : ""}`,
    needsRank: index === "rank",
    isUpgraded: index === "shelf",
    model(table) {
      if (index === "rank" && !table.hasRank) return [NOT_READY, table];
      return [answer(table.items.filter(matches).sort((a, b) => position(a) - position(b))), table];
    },
  };
}
