/**
 * The calls that the simulated programs make. Each has a rule that checks its answer against the
 * model's states during the call.
 */
import { isDeepStrictEqual } from "node:util";
import type { Records, UniqueIndex } from "../../src/index.js";
import { type Instant, matches, type Selection, select, shownTo, upgraded } from "./model.js";
import { type Item, PINNED_ID, type Release, UNIQUE } from "./releases.js";
import type { Intent, World } from "./world.js";

export type Items = Records<Item, Item, "id">;

export interface Call<Answer = unknown> extends Intent {
  readonly text: string;
  readonly rule: string;
  /** The index that it queries, or "id" for the primary key. */
  readonly index: string;
  run(items: Items): Promise<Answer>;
  /** @param applied the IDs of the records that the call has written or deleted */
  isRight(answer: Answer, during: readonly Instant[], applied: readonly number[]): boolean;
}

/** The record IDs in use. There are few, so that calls often touch the same record. */
export const IDS: readonly number[] = [0, 1, 2, 3, 4, 6, 7, 8];
const EMAILS = 24;

export function anyItem(world: World, release: Release, id = world.random.pick(IDS)): Item {
  const { random } = world;
  const item: Item = {
    id,
    stamp: world.nextNumber(),
    email: `${random.pick(["E", "E", "E", "e"])}${random.nextInt(EMAILS)}`,
    price: random.pick([1, 2, 100]),
    group: random.nextInt(2),
    ...(random.oneIn(3) && { status: "done" }),
  };
  return shownTo(release, { version: 0, item });
}

export function anyWrite(world: World, release: Release): Call {
  const item = anyItem(world, release);
  const field = world.random.pick(["group", ...release.indexes]);
  if (world.random.oneIn(12)) return remove(item.id);
  return world.random.oneIn(3) ? update(release, item, field) : put(release, item);
}

export function anyQuery(world: World, release: Release): Call {
  const { random, now } = world;
  const newest = release.changes.at(-1)?.index ?? "id";
  const index = random.pick(["id", newest, newest, ...release.indexes]);
  const sample = now.records.get(random.pick(IDS));
  const item = sample ? shownTo(release, sample) : anyItem(world, release);
  const one = { index, value: item[index] };
  const some = random.oneIn(3) ? { index, value: undefined } : one;
  if (["id", ...UNIQUE].includes(index) && random.oneIn(2)) return get(release, one);
  if (random.oneIn(6)) return deleteMany(world, release, one);
  if (random.oneIn(4)) return firstPage(release, some, 1 + random.nextInt(4), random.oneIn(2));
  return random.pick([list, count, iterate])(release, some);
}

export function put({ version }: Release, item: Item): Call {
  return {
    text: `put ${JSON.stringify(item)}`,
    rule: "a write is applied once",
    index: "id",
    writes: (id) => (id === item.id ? { version, item } : undefined),
    run: (items) => items.put(item),
    isRight: (answer, _, applied) => applied.length === 1 && isDeepStrictEqual(answer, item),
  };
}

function update(release: Release, source: Item, field: string): Call {
  const fields = { stamp: source.stamp, [field]: source[field] as Item[string] };
  return {
    text: `update ${source.id} with ${JSON.stringify(fields)}`,
    rule: "a write is applied once",
    index: "id",
    writes(id, old) {
      if (id !== source.id || old === undefined) return undefined;
      const { version, item } = upgraded(release, old);
      return { version, item: { ...item, ...fields } };
    },
    run: (items) => items.update(source.id, (old) => old && { ...old, ...fields }),
    isRight: (answer, during, applied) => isAppliedIfFound(source.id, answer, during, applied),
  };
}

export function remove(id: number): Call {
  return {
    text: `delete ${id}`,
    rule: "a write is applied once",
    index: "id",
    deletes: ({ item }) => item.id === id,
    run: (items) => items.delete(id),
    isRight: (answer, during, applied) => isAppliedIfFound(id, answer, during, applied),
  };
}

function isAppliedIfFound(id: number, ...outcome: Parameters<Call["isRight"]>): boolean {
  const [answer, during, applied] = outcome;
  if (answer) return applied.length === 1;
  return applied.length === 0 && during.some(({ records }) => !records.has(id));
}

function get(release: Release, selection: Selection): Call {
  return {
    ...atOneInstant("get", release, selection, (found) => found),
    run: async (items) => [(await indexOf(items, selection).get(selection.value)) ?? []].flat(),
  };
}

export function list(release: Release, selection: Selection): Call {
  return {
    ...atOneInstant("list", release, selection, (found) => found),
    run: async (items) => (await indexOf(items, selection).list(queryOf(selection))).items,
  };
}

function firstPage(release: Release, selection: Selection, limit: number, reverse: boolean): Call {
  const filter = limit === 3 ? ({ group }: Item): boolean => group === 1 : undefined;
  const pageOf = (found: Item[]): Item[] =>
    (reverse ? found.toReversed() : found).filter(filter ?? Boolean).slice(0, limit);
  const query = { ...queryOf(selection), limit, reverse, filter };
  return {
    ...atOneInstant(`list ${reverse ? "last" : "first"} ${limit}`, release, selection, pageOf),
    run: async (items) => (await indexOf(items, selection).list(query)).items,
  };
}

function count(release: Release, selection: Selection): Call {
  return {
    ...atOneInstant("count", release, selection, ({ length }) => length),
    run: (items) => indexOf(items, selection).count(queryOf(selection)),
  };
}

/**
 * Each page is read at a different instant, so only a record that keeps its position throughout is
 * certain to appear.
 */
function iterate(release: Release, selection: Selection): Call<Item[]> {
  return {
    ...describe("iterate", selection),
    rule: "a query is right or refused",
    async run(items) {
      const found: Item[] = [];
      for await (const item of indexOf(items, selection).iterate(queryOf(selection)))
        found.push(item);
      return found;
    },
    isRight(answer, during) {
      const possible = during.flatMap((instant) => select(release, instant, selection));
      const ids = new Set(answer.map(({ id }) => id));
      return (
        ids.size === answer.length &&
        answer.every((item) => possible.some((one) => isDeepStrictEqual(one, item))) &&
        steadyMatches(release, during, selection).every(({ id }) => ids.has(id))
      );
    },
  };
}

function deleteMany(world: World, release: Release, selection: Selection): Call {
  const filter = ({ id }: Item): boolean => id !== PINNED_ID;
  // The pinned record must survive. No other record has its price, so a deletion by price needs no
  // filter to skip it.
  const hasFilter = selection.index !== "price" || world.random.oneIn(3);
  const query = { ...queryOf(selection), ...(hasFilter && { filter }) };
  return {
    ...describe("deleteMany", selection),
    rule: "deleteMany deletes and counts all matches",
    deletes: (old) => filter(old.item) && matches(release, selection, shownTo(release, old)),
    run: (items) => indexOf(items, selection).deleteMany(query),
    isRight: (answer, during, applied) =>
      answer === applied.length && !steadyMatches(release, during, selection).some(filter),
  };
}

/** The records that match at all instants, with the same indexed value. */
function steadyMatches(release: Release, during: readonly Instant[], selection: Selection): Item[] {
  const { index } = selection;
  const [first = [], ...later] = during.map((instant) => select(release, instant, selection));
  return first.filter((item) =>
    later.every((found) => found.some((one) => one.id === item.id && one[index] === item[index])),
  );
}

function atOneInstant(
  method: string,
  release: Release,
  selection: Selection,
  answerOf: (found: Item[]) => unknown,
): Omit<Call, "run"> {
  return {
    ...describe(method, selection),
    rule: "a query is right or refused",
    isRight: (answer, during) =>
      during.some((now) => isDeepStrictEqual(answer, answerOf(select(release, now, selection)))),
  };
}

function describe(method: string, { index, value }: Selection): Pick<Call, "text" | "index"> {
  return { text: `${method} by ${index} ${value ?? "(all)"}`, index };
}

function indexOf(items: Items, { index }: Selection): UniqueIndex<Item, [unknown]> {
  return index === "id" ? items : Reflect.get(items.by, index);
}

function queryOf({ value }: Selection): object {
  return { prefix: value === undefined ? [] : [value] };
}
