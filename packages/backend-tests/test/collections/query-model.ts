/** Compares random queries with `anyOf`, `allOf`, `offset` and `keys` with an array. */
import assert from "node:assert/strict";
import { allOf, anyOf, type Index, live, openCollection, unchecked } from "@titan/collections";
import type { Db } from "../backends.js";
import { type Random, seededRandom } from "../live/seeded-random.js";
import { collect } from "../random-calls.js";

interface Post {
  id: number;
  author: string;
  at: number;
  words: string[];
  slug: string;
  aliases: string[];
}

type Value = string | number;
type AnyIndex = Index<Post, []>;

/** Some of the names begin with each other, and some sort differently as UTF-16 than as UTF-8. */
const AUTHORS = ["a", "ab", "a b", "a#", "é", "😀", "\uffff", "", "b", "c"];
const WORDS = ["the", "bird", "birds", "über", "rare"];
const TIMES = 12;
const INDEXES = {
  author: { fields: ["author", "at"] },
  word: { fields: ["words[]", "at"] },
  authorWord: { fields: ["author", "words[]", "at"] },
  slug: { fields: ["slug"], unique: true },
  alias: { fields: ["aliases[]"], unique: true },
} as const;

export function openPosts(db: Db, name: string) {
  return openCollection(db, name, { schema: unchecked<Post>(), key: "id", indexes: INDEXES });
}

function anyPost(id: number, random: Random): Post {
  return {
    id,
    author: AUTHORS[random(AUTHORS.length)]!,
    at: random(TIMES),
    words: WORDS.filter((_, at) => random(at + 2) === 0),
    slug: `s${id}`,
    aliases: [`x${id}`, `y${id}`].slice(random(3)),
  };
}

/** Stands for the `null` of a post without words, which sorts first and is outside all bounds. */
const NO_WORD = "\0";
const indexed = (words: string[]): string[] => (words.length > 0 ? words : [NO_WORD]);

/** The values of each entry that a post has in an index. */
const ENTRIES: Record<string, (post: Post) => Value[][]> = {
  "": ({ id }) => [[id]],
  author: ({ author, at }) => [[author, at]],
  word: ({ words, at }) => indexed(words).map((word) => [word, at]),
  authorWord: ({ author, words, at }) => indexed(words).map((word) => [author, word, at]),
  slug: ({ slug }) => [[slug]],
  alias: ({ aliases }) => aliases.map((alias) => [alias]),
};

function compare(a: readonly Value[], b: readonly Value[]): number {
  for (const [at, value] of a.entries()) {
    const other = b[at]!;
    const order =
      typeof value === "number"
        ? value - Number(other)
        : Buffer.compare(Buffer.from(value), Buffer.from(String(other)));
    if (order !== 0) return order;
  }
  return 0;
}

interface ModelQuery {
  readonly index: string;
  readonly query: { prefix: never; reverse: boolean };
  readonly select: (posts: Iterable<Post>) => Post[];
}

function anyQuery(random: Random, size: number): ModelQuery {
  const some = <T>(make: () => T, most: number): T[] =>
    Array.from({ length: random(most + 1) }, make);
  const author = () => AUTHORS[random(AUTHORS.length)]!;
  const word = () => WORDS[random(WORDS.length)]!;
  const choices: Record<string, (() => Value)[]> = {
    "": [() => random(size)],
    author: [author, () => random(TIMES)],
    word: [word, () => random(TIMES)],
    authorWord: [author, word, () => random(TIMES)],
    slug: [() => `s${random(size)}`],
    alias: [() => `${"xy"[random(2)]}${random(8)}`],
  };
  const index = [
    "",
    "author",
    "author",
    "word",
    "word",
    "authorWord",
    "authorWord",
    "slug",
    "alias",
  ][random(9)]!;
  const fields = choices[index]!;
  const given = fields.slice(0, random(6) === 0 ? 0 : 1 + random(fields.length));
  const allAt = random(3) === 0 ? given.indexOf(word) : -1;
  const isSet = given.map((_, at) => (allAt >= 0 ? at === allAt : random(4) > 0));
  const values = given.map((make, at) => {
    if (at === allAt) return [make(), ...some(make, 2)];
    return isSet[at] ? some(make, 12) : [make()];
  });
  const prefix = values.map((list, at) =>
    at === allAt ? allOf(list) : isSet[at] ? anyOf(list) : list[0],
  );
  const next = fields[given.length];
  const [gte, lt] = [0, 1].map(() => (random(3) === 0 ? next?.() : undefined));
  const reverse = random(2) === 0;
  const isMatch = (entry: Value[]): boolean =>
    values.every((list, at) => list.includes(entry[at]!)) &&
    ((gte ?? lt) === undefined || entry[given.length] !== NO_WORD) &&
    (gte === undefined || compare([entry[given.length]!], [gte]) >= 0) &&
    (lt === undefined || compare([entry[given.length]!], [lt]) < 0);
  const isUnique = index === "" || index === "slug" || index === "alias";
  const select = (posts: Iterable<Post>): Post[] => {
    const rows = [...posts].flatMap((post) => {
      const entries = ENTRIES[index]!(post).filter(isMatch);
      if (allAt >= 0 && !values[allAt]!.every((one) => post.words.includes(String(one)))) return [];
      const id = isUnique ? [] : [post.id];
      return entries.map((entry) => ({
        post,
        place: [...entry.slice(given.length), ...id, ...entry.slice(0, given.length)],
      }));
    });
    rows.sort((a, b) => compare(a.place, b.place) * (reverse ? -1 : 1));
    return [...new Set(rows.map(({ post }) => post))];
  };
  const bounds = { ...(gte !== undefined && { gte }), ...(lt !== undefined && { lt }) };
  return { index, query: { prefix: prefix as never, reverse, ...bounds }, select };
}

/** Reads a query in every way, and compares each result with `matches`. */
async function checkReads(
  index: AnyIndex,
  { query }: ModelQuery,
  matches: Post[],
  seed: number,
): Promise<void> {
  const random = seededRandom(seed);
  const offset = [0, 1, random(matches.length + 3)][random(3)]!;
  const limit = [1, 4, 25, 400][random(4)]!;
  const first = await index.list({ ...query, offset, limit });
  assert.deepEqual(first.items, matches.slice(offset, offset + limit), "a page has its matches");
  assert.equal(
    first.cursor !== undefined,
    matches.length > offset + limit,
    "only a last page has no cursor",
  );
  const { cursor } = first;
  if (cursor !== undefined) {
    const rest = matches.slice(offset + limit);
    assert.deepEqual(
      (await index.list({ ...query, cursor, limit })).items,
      rest.slice(0, limit),
      "a cursor continues",
    );
    assert.equal(await index.count({ ...query, cursor }), rest.length, "a count continues");
  }
  assert.equal(await index.count(query), matches.length, "a count is complete");
  assert.equal(
    await index.count({ ...query, limit }),
    Math.min(limit, matches.length),
    "a count has its limit",
  );
  const ids = matches.map(({ id }) => id);
  assert.deepEqual(
    await collect(index.keys({ ...query, offset })),
    ids.slice(offset),
    "the keys are those of the matches",
  );
  if (random(2) === 0) {
    assert.deepEqual(
      await collect(index.iterate({ ...query, offset })),
      matches.slice(offset),
      "an iteration is complete",
    );
  } else {
    const filter = ({ id }: Post): boolean => id % 3 === 0;
    assert.deepEqual(
      (await index.list({ ...query, filter, limit })).items,
      matches.filter(filter).slice(0, limit),
      "a filter applies",
    );
  }
}

export async function playQueries(
  db: Db,
  name: string,
  seed: number,
  steps: number,
): Promise<void> {
  const random = seededRandom(seed);
  const size = 150;
  const posts = await openPosts(db, name);
  const model = new Map(Array.from({ length: size }, (_, id) => [id, anyPost(id, random)]));
  await posts.putMany(model.values());
  for (let step = 0; step < steps; step++) {
    const one = anyQuery(random, size);
    const indexOf = (from: Pick<typeof posts, "by">): AnyIndex =>
      (Reflect.get(from.by, one.index) ?? from) as AnyIndex;
    const check = (from: Pick<typeof posts, "by">) =>
      checkReads(indexOf(from), one, one.select(model.values()), seed + step);
    const changed = anyPost(random(size), random);
    const way = ["direct", "direct", "snapshot", "transaction", "function", "deletion"][random(6)]!;
    try {
      if (way === "direct") await check(posts);
      else if (way === "snapshot")
        await db.transaction((tx) => check(posts.in(tx)), { readOnly: true });
      else if (way === "function") {
        await using view = live(db, (tx) => check(posts.in(tx)));
        await view.next();
      } else if (way === "transaction") {
        model.set(changed.id, changed);
        await db.transaction(async (tx) => {
          await posts.in(tx).put(changed);
          await check(posts.in(tx));
        });
      } else if ((one.query.prefix as unknown[]).length > 0) {
        const limit = 1 + random(8);
        const doomed = one.select(model.values()).slice(0, limit);
        const remove = (from: Pick<typeof posts, "by">) =>
          indexOf(from).deleteMany({ ...one.query, limit });
        const deleted = await (random(2) === 0
          ? remove(posts)
          : db.transaction((tx) => remove(posts.in(tx))));
        assert.equal(deleted, doomed.length, "a deletion counts its matches");
        for (const { id } of doomed) model.delete(id);
        assert.deepEqual(
          new Set(await collect(posts.keys())),
          new Set(model.keys()),
          "only the matches are deleted",
        );
        for (const { id } of doomed) model.set(id, anyPost(id, random));
        await posts.putMany(doomed.map(({ id }) => model.get(id)!));
      }
    } catch (cause) {
      const query = JSON.stringify(one.query);
      throw new Error(`step ${step} of TITAN_SEED=${seed}, ${way} by "${one.index}": ${query}`, {
        cause,
      });
    }
  }
}
