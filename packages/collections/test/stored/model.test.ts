/** Random writes of a tool, beside two versions of a program that read and write at the same time. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { test } from "vitest";
import { z } from "zod";
import {
  isCollectionError,
  openCollection,
  openStoredCollection,
  REMOVE,
} from "../../src/index.js";
import { BACKENDS, type Db } from "../backends.js";

const SEED = Number(process.env["TITAN_SEED"] ?? 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 20);

/** It has a converted field, a coerced one, a default and a derived one. */
const schema = z
  .object({
    id: z.number(),
    email: z.string().toLowerCase(),
    badge: z.number().optional(),
    joined: z.coerce.date(),
    plan: z.string().default("free"),
    title: z.string(),
    level: z.number().optional(),
  })
  .transform((user) => ({ ...user, words: user.title.split(" ") }));
/** Without the transform, each field shows for itself whether it is converted. */
const plainSchema = schema.in;

const indexes = {
  email: { fields: ["email"], unique: true },
  badge: { fields: ["badge"], unique: true },
  joined: { fields: ["plan", "joined"] },
  paying: { fields: ["title"], where: { plan: "pro" } },
} as const;
const addLevel = {
  name: "level",
  up: (user: object) => ({ level: 1, ...user }),
  olderVersions: "allow",
} as const;

function openProgram(db: Db, isDeriving: boolean, isNew: boolean) {
  const all = {
    ...indexes,
    ...(isDeriving && { word: { fields: ["words[]"] as const } }),
    ...(isNew && { level: { fields: ["level"] as const } }),
  };
  return openCollection(db, "users", {
    schema: (isDeriving ? schema : plainSchema) as typeof schema,
    key: "id",
    indexes: all,
    migrations: isNew ? [addLevel] : [],
  });
}

/** Two records never get the same address in different cases, which no tool can notice. */
const user = fc
  .record(
    {
      id: fc.integer({ min: 1, max: 5 }),
      name: fc.constantFrom("ada", "Ada", "BOB"),
      badge: fc.integer({ min: 1, max: 4 }),
      joined: fc.constantFrom(
        "2027-01-08",
        "2026-05-01T10:00:00+02:00",
        "2025-01-01T00:00:00.000Z",
      ),
      plan: fc.constantFrom("free", "pro"),
      title: fc.constantFrom("garden birds", "birds", "pills"),
    },
    { requiredKeys: ["id", "name", "joined", "title"] },
  )
  .map(({ name, ...rest }) => ({ ...rest, email: `${name}${rest.id}@example.com` }));

const step = fc.record({
  kind: fc.constantFrom(
    ...(["put", "insert", "putMany", "patch", "remove", "replace", "delete", "rebuild"] as const),
    ...(["program put", "program patch", "program query", "deploy"] as const),
  ),
  record: user,
  other: user,
  field: fc.constantFrom(...(["email", "joined", "title"] as const)),
});
/** The steps of a round run at once. */
const rounds = fc.array(fc.array(step, { minLength: 1, maxLength: 3 }), {
  minLength: 4,
  maxLength: 12,
});

const stepOf = <Kind extends string>(kind: Kind, id: number = 1) => {
  const email = `ada${id}@example.com`;
  const record = { id, joined: "2027-01-08", title: "garden birds", email } as const;
  return { kind, record, other: record, field: "email" as const };
};
/** The program settles a marker while the last definition that it has read says that there are none. */
const LATE_MARKER = [
  [stepOf("put")],
  [stepOf("put", 3), stepOf("put")],
  [stepOf("deploy"), stepOf("put")],
  [stepOf("replace")],
];
/** The old program settles the marker of a record that only the new one can convert. */
const NEWER_RECORD = [
  [stepOf("put", 3)],
  [stepOf("deploy")],
  [{ ...stepOf("replace", 3), record: { ...stepOf("put", 3).record, email: "Ada3@example.com" } }],
  [stepOf("program put")],
];

test.each(Object.keys(BACKENDS))(
  `on the %s, a tool's writes leave verify() no problem, and the program's queries right (seed ${SEED})`,
  { timeout: 600_000 },
  async (backend) => {
    const property = fc.asyncProperty(fc.boolean(), rounds, async (isDeriving, all) => {
      const { view, close } = await BACKENDS[backend]!();
      try {
        const db = view("string");
        const old = await openProgram(db, isDeriving, false);
        let program = old;
        const tool = (await openStoredCollection(db, "users", { normalized: true }))!;
        const run = async ({
          kind,
          record,
          other,
          field,
        }: (typeof all)[0][0]): Promise<unknown> => {
          const { id } = record;
          const actions = {
            put: () => tool.put(record),
            insert: () => tool.insert(record),
            putMany: () => tool.putMany([record, other]),
            patch: () => tool.patch(id, { [field]: record[field] }),
            remove: () => tool.patch(id, { plan: REMOVE, badge: REMOVE }),
            replace: async () => {
              const seen = await tool.get(id);
              return seen && tool.replace(id, seen, { ...seen, ...record });
            },
            delete: () => tool.delete(id),
            rebuild: async () => assert.equal((await tool.rebuild()).repaired, 0),
            "program put": () => (other.id % 2 ? old : program).put(record),
            "program patch": () => program.patch(id, { title: record.title }),
            "program query": () => program.by.joined.list({ prefix: ["free"] }),
            deploy: async () => (program = await openProgram(db, isDeriving, true)),
          };
          return actions[kind]().catch((error: unknown) => {
            if (!isCollectionError(error, "COLLECTION_DUPLICATE")) throw error;
          });
        };
        for (const round of all) {
          await Promise.all(round.map(run));
          assert.deepEqual((await program.verify()).problems, []);
          assert.deepEqual((await tool.verify()).problems, []);
        }
        const { items } = await program.list();
        for (const { id, email, plan, joined } of items) {
          assert.equal((await program.by.email.get(email))?.id, id);
          const found = await program.by.joined.list({ prefix: [plan, joined] });
          assert.ok(found.items.some((one) => one.id === id));
        }
        assert.equal(
          await program.by.paying.count(),
          items.filter(({ plan }) => plan === "pro").length,
        );
        if (isDeriving) {
          const byWord = Reflect.get(program.by, "word") as unknown as typeof program.by.paying;
          const birds = items.filter(({ title }) => title.includes("birds"));
          assert.equal(await byWord.count({ prefix: ["birds"] }), birds.length);
        }
        assert.deepEqual((await program.verify()).problems, []);
      } finally {
        await close();
      }
    });
    const examples = [LATE_MARKER, NEWER_RECORD].map((steps) => [false, steps]);
    await fc.assert(property, { seed: SEED, numRuns: RUNS, examples: examples as never });
  },
);
