/** Type tests for `@titan/collections`. This file is compiled, but never run. */
import type { Bitcask, TypedBitcask } from "@titan/bitcask";
import type { SharedBitcask } from "@titan/bitcask/shared";
import type { TitanClient } from "@titan/client";
import type { TitanClient as FetchClient } from "@titan/client/fetch";
import {
  type Collection,
  openCollection,
  type StandardSchema,
  unchecked,
} from "@titan/collections";
import { z } from "zod";

const City = z.object({
  id: z.number(),
  slug: z.string(),
  country: z.enum(["CH", "FR"]),
  population: z.number().default(0),
  founded: z.coerce.date().nullable(),
  mayor: z.object({ name: z.string() }).optional(),
  sights: z.array(z.object({ kind: z.string() })),
});

export async function accepted(
  stores: [
    Bitcask,
    TypedBitcask<number>,
    SharedBitcask,
    FetchClient,
    TitanClient<Uint8Array, Uint8Array>,
  ],
): Promise<void> {
  const loose = await openCollection(stores[0], "a", {
    key: "id",
    indexes: { x: { fields: ["a.b[]"] } },
  });
  await loose.by.x.list({ prefix: [1] });
  await openCollection(stores[1], "a", { key: "id" });
  await openCollection(stores[2], "a", { key: "id" });
  await openCollection(stores[3], "a", { key: "id" });
  await stores[4].transaction((tx) => loose.in(tx).delete("a"));
  const schema = unchecked<{ id: string; at: Date; next?: { id: string } }>();
  const events = await openCollection(stores[0], "b", {
    schema,
    key: "id",
    indexes: { at: { fields: ["at"] } },
  });
  ((await events.by.at.list({ gt: new Date() })).items[0]?.at ?? new Date()) satisfies Date;
}

type Json = string | number | boolean | null | Json[] | { [name: string]: Json };
type Relations = { [Name in `to${1 | 2 | 3 | 4 | 5 | 6 | 7 | 8}`]?: Person };
interface Person extends Relations {
  id: string;
  notes: Json;
  place: [number, Date];
  "home.city": string;
}

export async function recursive(db: Bitcask): Promise<Collection<{ id: string }>> {
  const schema = unchecked<Person>();
  const people = await openCollection(db, "a", {
    schema,
    key: "id",
    indexes: { far: { fields: ["to1.to2.to3.id", "notes.a"] } },
  });
  (await people.by.far.list({ prefix: ["a", 1] })).items[0]!.place satisfies [number, Date];
  // @ts-expect-error a path cannot name a field with a dot
  await openCollection(db, "a", { schema, key: "id", indexes: { a: { fields: ["home.city"] } } });
  await openCollection(db, "a", {
    schema,
    key: "id",
    // @ts-expect-error there is no such option
    indexes: { a: { fields: ["id"], uniqe: true } },
  });
  return openCollection(db, "b", { schema: unchecked<{ id: string }>(), key: "id" });
}

export async function generic<T extends { id: string; at: number; note?: string }>(
  db: Bitcask,
  schema: StandardSchema<unknown, T>,
  record: T,
): Promise<T | undefined> {
  const plain = await openCollection(db, "a", { schema: unchecked<T>(), key: "id" });
  await plain.put(record);
  await plain.get(record.id);
  // @ts-expect-error an optional field is no primary key
  await openCollection(db, "a", { schema, key: "note" });
  // @ts-expect-error there is no such field
  await openCollection(db, "a", { schema, key: "id", indexes: { a: { fields: ["ta"] } } });
  const indexes = { at: { fields: ["at"], unique: true } } as const;
  return (await openCollection(db, "b", { schema, key: "id", indexes })).by.at.get(record.at);
}

export async function inferred(db: Bitcask): Promise<number | undefined> {
  const first = async <T extends object>(from: Collection<T>) => (await from.list()).items[0];
  return (await first(await openCollection(db, "a", { schema: City, key: "id" })))?.population;
}

export async function refused(db: TitanClient, zurich: z.input<typeof City>): Promise<void> {
  const cities = await openCollection(db, "cities", {
    schema: City,
    key: "id",
    indexes: {
      slug: { fields: ["slug"], unique: true },
      size: { fields: ["country", "population"] },
      office: { fields: ["mayor.name", "founded"], unique: true },
      sight: { fields: ["sights[].kind"] },
    },
  });
  (await cities.put(zurich)).population satisfies number;
  await cities.by.office.get(["Ada", new Date()]);
  await cities.by.size.list({ prefix: ["CH"], gte: 1, reverse: true });
  await cities.by.size.list({ startsWith: "C" });
  // @ts-expect-error there is no such field
  await openCollection(db, "a", { schema: City, key: "ID" });
  // @ts-expect-error an optional field is no primary key
  await openCollection(db, "a", { schema: City, key: "mayor.name" });
  // @ts-expect-error there is no such field
  await openCollection(db, "a", { schema: City, key: "id", indexes: { a: { fields: ["name"] } } });
  const sights = { a: { fields: ["sights"] } } as const;
  // @ts-expect-error an array needs "[]"
  await openCollection(db, "a", { schema: City, key: "id", indexes: sights });
  // @ts-expect-error there is no such index
  await cities.by.name.list();
  // @ts-expect-error the index is not unique
  await cities.by.size.get(["CH", 1]);
  // @ts-expect-error the key is a number
  await cities.get("7");
  // @ts-expect-error the slug is a string
  await cities.by.slug.get(7);
  // @ts-expect-error there is no such country
  await cities.by.size.list({ prefix: ["XX"] });
  // @ts-expect-error the bound is on the population
  await cities.by.size.list({ prefix: ["CH"], gte: "CH" });
  // @ts-expect-error the population is no string
  await cities.by.size.list({ prefix: ["CH"], startsWith: "1" });
  // @ts-expect-error the prefix has too many values
  await cities.by.slug.list({ prefix: ["a", "b"] });
  // @ts-expect-error a client is no transaction
  cities.in(db);
  // @ts-expect-error a transaction is no store
  await db.transaction((tx) => openCollection(tx, "a", { key: "id" }));
  // @ts-expect-error fields are missing
  await cities.put({ id: 1 });
}
