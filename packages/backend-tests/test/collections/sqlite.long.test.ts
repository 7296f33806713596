/** Seeded random writes, queries and migrations give the same results as SQLite. */
import { createRequire } from "node:module";
import {
  isCollectionError,
  type NamedMigration,
  openCollection,
  type Records,
} from "@titan/collections";
import { expect, onTestFinished, test } from "vitest";
import { BACKENDS } from "../backends.js";

const SQL = await createRequire(import.meta.url)("sql.js")();
const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 1);
const STRINGS = [
  "",
  "a",
  "A",
  "a b",
  "a#",
  "a#n:a1",
  "a%",
  "a%23",
  "ab",
  "Ab",
  "B",
  "{a}",
  "|",
  "~",
  "é",
  "\uffee",
  "😀",
];
const VALUES = [...STRINGS, 0, 1, -1, 9, 10, -10, 1.5, -1.5, -1.25, 1e-9, 2 ** 53, 1e30, -1e30];
const INDEXES = {
  u: { fields: ["u"], unique: true },
  ab: { fields: ["a", "n.b"] },
  tag: { fields: ["tags[]", "a"], includeMissing: false },
  v: { fields: ["v"], unique: true, includeMissing: true, ignoreCase: true },
  ca: { fields: ["c", "a"], includeMissing: true, ignoreCase: true },
  pb: { fields: ["n.b"], unique: true, where: { a: ["a", 9, null] } },
  pa: { fields: ["a"], where: { u: null, v: null } },
} as const;
/** The `where` of the partial indexes, in SQL. */
const CONDITIONS: Record<string, string> = {
  pb: "(a in ('a', 9) or a is null)",
  pa: "u is null and v is null",
};
/**
 * The first runs while an older program writes. It always adds its field, so an update that omits
 * that field makes it run again. The second would show if it ran twice.
 */
const MIGRATIONS: NamedMigration[] = [
  { name: "first-tag", up: (row) => ({ ...row, c: row.tags[0] ?? null }), olderVersions: "allow" },
  {
    name: "copy-u",
    up: (row) => ({ ...row, a: row.u, runs: (row.runs ?? 0) + 1 }),
    olderVersions: "allow",
  },
];
const SECOND_MIGRATION =
  "update r set a = u, folded_a = u, json = json_set(json, '$.a', json -> '$.u', '$.runs', 1)";
/** The columns that ignore case. */
const LENIENT = ["v", "c", "folded_a"];
const SOURCES = {
  id: ["id"],
  u: ["u"],
  ab: ["a", "b"],
  tag: ["tag", "a"],
  v: ["v"],
  ca: ["c", "folded_a"],
  pb: ["b"],
  pa: ["a"],
} as const;
const OPERATORS = { gt: ">", gte: ">=", lt: "<", lte: "<=" };

type Value = string | number;
type Row = {
  id: Value;
  u: Value | null;
  a: Value | null;
  v?: Value;
  c?: Value | null;
  n?: { b: Value };
  tags: Value[];
};

const hasTypeOf = (column: string, value: unknown): string =>
  `typeof(${column}) in (${typeof value === "string" ? "'text'" : "'integer', 'real'"})`;

/** No string here is another form of a number, so only bounds of two types are refused. */
function hasTwoTypes(query: Record<string, unknown>): boolean {
  const bounds = [...Object.keys(OPERATORS), "startsWith"].flatMap((name) => query[name] ?? []);
  return new Set(bounds.map((one) => typeof one)).size > 1;
}

class Oracle {
  readonly db = new SQL.Database();

  constructor() {
    this.db.run(`create table r(id primary key, u unique, a, b, json, v collate nocase unique, c collate nocase, folded_a collate nocase);
      create unique index pb on r(b) where ${CONDITIONS["pb"]};
      create table t(owner, tag)`);
  }

  /** @returns false for a duplicate */
  write(rows: Row[], deleted: Value[]): boolean {
    this.db.run("begin");
    try {
      for (const id of deleted) {
        this.db.run("delete from r where id = ?", [id]);
        this.db.run("delete from t where owner = ?", [id]);
      }
      for (const row of rows) {
        const {
          id,
          u,
          a,
          n,
          v = null,
          tags: [c = null],
        } = row;
        this.db.run("insert into r values(?, ?, ?, ?, ?, ?, ?, ?)", [
          id,
          u,
          a,
          n?.b ?? null,
          JSON.stringify({ ...row, c }),
          v,
          c,
          a,
        ]);
        for (const tag of row.tags) this.db.run("insert into t values(?, ?)", [id, tag]);
      }
      this.db.run("commit");
      return true;
    } catch (error) {
      this.db.run("rollback");
      expect(String(error)).toContain("UNIQUE");
      return false;
    }
  }

  /** The records that the index `pb` holds after the second migration, and whose value another record has. */
  futureDuplicates(): Value[] {
    const [result] = this.db.exec(`select id from r where (u in ('a', 9) or u is null)
      and b in (select b from r group by b having count(*) > 1)`);
    return result?.values.flat() ?? [];
  }

  select(columns: readonly string[], query: Record<string, unknown>): Row[] {
    const prefix = query["prefix"] as Value[];
    const next = columns[prefix.length];
    const where = [
      ...(query["hasNulls"] ? ["true"] : columns.map((one) => `${one} is not null`)),
      ...prefix.map((_, at) => `${columns[at]} is ?`),
    ];
    const values: unknown[] = [...prefix];
    for (const [name, operator] of Object.entries(OPERATORS)) {
      if (query[name] === null) where.push(`${next} is not null`);
      if (query[name] === undefined || query[name] === null) continue;
      where.push(`${next} ${operator} ?`);
      where.push(hasTypeOf(next!, query[name]));
      values.push(query[name]);
    }
    if (query["startsWith"] !== undefined) {
      const collation = LENIENT.includes(next!) ? "nocase" : "binary";
      where.push(
        `typeof(${next}) = 'text' and substr(${next}, 1, length(?)) = ? collate ${collation}`,
      );
      values.push(query["startsWith"], query["startsWith"]);
    }
    if (query["condition"] !== undefined) where.push(query["condition"] as string);
    if (query["filter"] !== undefined) where.push("json_array_length(json, '$.tags') % 2 = 1");
    const order = [...columns, "id"].map((one) => (query["reverse"] ? `${one} desc` : one));
    const from = columns[0] === "tag" ? "r join t on owner = id" : "r";
    const [result] = this.db.exec(
      `select json from ${from} where ${where.join(" and ")} order by ${order.join()}`,
      values,
    );
    return [...new Set<string>(result?.values.flat())].map((json) => JSON.parse(json));
  }
}

const RUNS = Object.keys(BACKENDS).flatMap((backend) => {
  const seeds = backend === "store" ? 8 : 1;
  return Array.from({ length: seeds }, (_, at) => ({ backend, seed: FIRST_SEED + at }));
});

test.each(RUNS)("the $backend agrees with SQLite for seed $seed", async ({ backend, seed }) => {
  const { view, close } = await BACKENDS[backend]!();
  onTestFinished(async () => void (await close()));
  let state = seed;
  const below = (bound: number) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
  const pick = <T>(list: readonly T[]): T => list[below(list.length)]!;
  const value = () => pick(VALUES);
  const oldRow = (id: Value): Row => ({
    id,
    ...(below(3) ? {} : { v: value() }),
    u: below(2) ? value() : null,
    a: below(6) ? pick(VALUES.slice(0, 4).concat(-1, 9)) : null,
    ...(below(6) ? { n: { b: value() } } : {}),
    tags: Array.from({ length: below(4) }, value),
  });
  let migrations = MIGRATIONS.slice(0, 1);
  const row = (id: Value): Row =>
    migrations.length === 1 ? oldRow(id) : (MIGRATIONS[0]!.up(oldRow(id)) as Row);
  const oracle = new Oracle();
  const db = view("string");
  await openCollection(db, "r", { key: "id", indexes: { v: INDEXES.v, pb: INDEXES.pb } });
  // The first writer has no migrations and declares one index. Four are built over its records.
  let writer: Records<Record<string, unknown>, object, "id"> = await openCollection(db, "r", {
    key: "id",
    indexes: { u: INDEXES.u },
  });
  const stored = (call: Promise<unknown>) =>
    call.then(
      () => true,
      (error) =>
        isCollectionError(error, "COLLECTION_DUPLICATE") ? false : Promise.reject(error as Error),
    );
  const write = async () => {
    const [id, kind] = [value(), below(5)];
    const rows = [...new Set([id, value(), value()])].map(row);
    if (kind === 0) expect(await stored(writer.delete(id))).toBe(oracle.write([], [id]));
    if (kind === 1)
      expect(await stored(writer.insert(rows[0]!))).toBe(oracle.write([rows[0]!], []));
    if (kind === 2) expect(await stored(writer.put(rows[0]!))).toBe(oracle.write([rows[0]!], [id]));
    if (kind === 3)
      expect(await stored(writer.update(id, () => rows[0]))).toBe(oracle.write([rows[0]!], [id]));
    if (kind === 4)
      expect(await stored(writer.putMany(rows))).toBe(
        oracle.write(
          rows,
          rows.map((one) => one.id),
        ),
      );
  };
  for (let step = 0; step < 40; step++) await write();
  const open = () => openCollection(db, "r", { key: "id", indexes: INDEXES, migrations });
  let reader = await open();
  let [matches, deleted] = [0, 0];
  const steps = backend === "store" ? 300 : 90;
  for (let step = 0; step < steps; step++) {
    if (step === (2 * steps) / 3) {
      // The migration would give these records equal values in the partial unique index.
      for (const id of oracle.futureDuplicates())
        expect(await stored(writer.delete(id))).toBe(oracle.write([], [id]));
      migrations = MIGRATIONS;
      writer = reader = await open();
      oracle.db.run(SECOND_MIGRATION);
    }
    await write();
    const name = pick(["id", "u", "ab", "ab", "tag", "tag", "v", "ca", "ca", "pb", "pa"] as const);
    const hasNulls = ["v", "ca", "ab"].includes(name);
    const columns = SOURCES[name];
    const length = below(2) * below(columns.length + 1);
    const query: Record<string, unknown> = {
      prefix: Array.from({ length }, () => (hasNulls && below(3) === 0 ? null : value())),
      reverse: below(2) === 0,
    };
    if (length < columns.length) {
      // Most queries have bounds of one type, since the others are refused.
      const type = below(8) === 0 ? undefined : typeof value();
      const bounds = VALUES.filter((one) => type === undefined || typeof one === type);
      for (const bound of Object.keys(OPERATORS)) if (below(5) === 0) query[bound] = pick(bounds);
      if (hasNulls && below(8) === 0) query["gt"] = null;
      if (below(6) === 0 && type !== "number") query["startsWith"] = pick(STRINGS);
    }
    if (below(3) === 0) query["filter"] = (one: Row) => one.tags.length % 2 === 1;
    const index = name === "id" ? reader : reader.by[name];
    const inSql = { ...query, condition: CONDITIONS[name], hasNulls };
    if (hasTwoTypes(query)) {
      for (const method of ["list", "count", "deleteMany"] as const)
        await expect(index[method](query)).rejects.toMatchObject({
          code: "COLLECTION_NOT_INDEXABLE",
        });
      continue;
    }
    const expected = oracle.select(columns, inSql);
    const items: unknown[] = [];
    let cursor: string | undefined;
    do {
      const page = await index.list({ ...query, limit: 1 + below(12), cursor });
      items.push(...page.items);
      ({ cursor } = page);
    } while (cursor !== undefined);
    expect([name, query, items]).toEqual([name, query, expected]);
    expect(await index.count(query)).toBe(expected.length);
    matches += expected.length;
    if (below(5) > 0 || expected.length === 0) continue;
    // This index does not declare `includeMissing`.
    if (name === "ab" && query["gt"] === null) {
      await expect(index.deleteMany(query)).rejects.toThrow("gt of deleteMany() is null");
      continue;
    }
    const limit = 1 + below(3);
    const gone = expected.slice(0, limit).map(({ id }) => id);
    const isNarrow = length > 0 || ["lt", "lte", "filter"].some((one) => one in query);
    const everything = isNarrow ? {} : { filter: () => true };
    expect(await index.deleteMany({ ...query, ...everything, limit })).toBe(gone.length);
    oracle.write([], gone);
    expect((await reader.list()).items).toEqual(oracle.select(["id"], { prefix: [] }));
    deleted += gone.length;
  }
  expect(deleted).toBeGreaterThan(0);
  expect(matches).toBeGreaterThan(100);
  expect(await reader.verify()).toMatchObject({ problems: [] });
});
