/** An earlier release and today's use one collection, until it needs a newer format. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Bitcask } from "@titan/bitcask";
import * as today from "@titan/collections";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { canInstallRelease, installRelease } from "./install-release.mjs";

const RELEASE = "2d6265e2";
const USERS = {
  schema: z.object({ id: z.number(), email: z.string(), role: z.string().default("user") }),
  key: "id",
  indexes: { email: { fields: ["email"], unique: true }, role: { fields: ["role"] } },
} as const;
const UNSUPPORTED = {
  code: "COLLECTION_UNSUPPORTED",
  message: expect.stringContaining("format 2"),
};

async function writeWithRelease(commit = RELEASE) {
  const folder = mkdtempSync(join(tmpdir(), "titan-collection-formats-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installRelease(commit, folder);
  const entry = join(folder, "node_modules/@titan/collections/dist/index.js");
  const release = (await import(pathToFileURL(entry).href)) as typeof today;
  const db = await Bitcask.open(join(folder, "store"));
  onTestFinished(() => db.close());
  const users = await release.openCollection(db, "users", USERS);
  await users.putMany([1, 2].map((id) => ({ id, email: `${id}@example.com` })));
  const dump = async () => {
    const rows: unknown[] = [];
    for await (const { key, value } of db.view({ values: "string" }).entries())
      rows.push([key, value]);
    return rows;
  };
  return { release, db, users, dump };
}

test.runIf(canInstallRelease(RELEASE))(
  "a collection written by the earlier release opens unchanged, and that release can still use it",
  async () => {
    const { db, users, dump } = await writeWithRelease();
    const before = await dump();
    const opened = await today.openCollection(db, "users", USERS);
    expect(await opened.by.role.count({ prefix: ["user"] })).toBe(2);
    expect(await opened.verify()).toMatchObject({ records: 2, problems: [] });
    // The definition only gains a note of the default, which the release ignores.
    const [definition, ...rest] = await dump();
    expect(rest).toEqual(before.slice(1));
    const released = String(definition)
      .replace(',"defaults":["role"]', "")
      .replace(',"migrations":[{"id":"0","version":0,"state":"ready"}]', "");
    expect(released).toBe(String(before[0]));

    // An index with a default, and the marker of a writer that lacks it, keep format 1.
    const indexes = { both: { fields: ["role", "email"] } } as const;
    const newer = await today.openCollection(db, "users", { ...USERS, indexes });
    await (await today.openCollection(db, "users", { key: "id" })).put({ id: 3, email: "3" });
    await users.put({ id: 4, email: "4" });
    expect(await newer.by.both.count({ prefix: ["user"] })).toBe(4);
    expect(await users.verify()).toMatchObject({ records: 4, problems: [] });
  },
);

test.runIf(canInstallRelease(RELEASE)).each([
  ["includeMissing", { indexes: { added: { fields: ["role"], includeMissing: true } } }],
  ["ignoreCase", { indexes: { added: { fields: ["role"], ignoreCase: true } } }],
  ["migrations", { migrations: [(user: object) => user] }],
] as const)(
  "the earlier release refuses a collection with %s, and changes nothing",
  async (_, options) => {
    const { release, db, users, dump } = await writeWithRelease();
    await today.openCollection(db, "users", { ...USERS, ...options } as never);
    const before = await dump();
    for (const call of [
      () => release.openCollection(db, "users", USERS),
      () => users.put({ id: 3, email: "3" }),
      () => users.update(1, (user) => user && { ...user, role: "admin" }),
      () => users.delete(1),
      () => users.by.role.list(),
      () => users.rebuild(),
    ])
      await expect(call()).rejects.toMatchObject(UNSUPPORTED);
    expect(await dump()).toEqual(before);
  },
);

const WITH_MIGRATIONS = "b4920257";
const upperEmail: today.Migration = (user) => ({ ...user, email: user.email.toUpperCase() });
const named = (olderVersions: "allow" | "refuse") => ({
  ...USERS,
  migrations: [{ name: "upper", up: upperEmail, olderVersions }],
});

test.runIf(canInstallRelease(WITH_MIGRATIONS))(
  'release 0.4.0 shares a collection until a migration says "refuse"',
  async () => {
    const { release, db, users, dump } = await writeWithRelease(WITH_MIGRATIONS);
    await release.openCollection(db, "users", USERS);
    const before = await dump();
    await today.openCollection(db, "users", USERS);
    expect(await dump()).toEqual(before);

    // It marks what it writes behind an interrupted check, and does not take that for a finished one.
    const onProgress = () => {
      throw new Error("stopped");
    };
    const interrupted = today.openCollection(db, "users", { ...named("allow"), onProgress });
    await expect(interrupted).rejects.toThrow("stopped");
    await users.put({ id: 0, email: "zero" });
    expect(await dump()).toContainEqual(["users#marker#1#n:a0", ""]);
    const bare = await release.openCollection(db, "users", { ...USERS, migrations: [upperEmail] });
    expect(await bare.by.email.get("1@EXAMPLE.COM")).toMatchObject({ id: 1 });

    const newer = await today.openCollection(db, "users", named("allow"));
    await users.put({ id: 3, email: "three" });
    await release.openCollection(db, "users", { key: "id", indexes: { id: { fields: ["id"] } } });
    expect(await newer.by.email.get("THREE")).toMatchObject({ id: 3 });
    const migrations = [{ name: "other", up: upperEmail, olderVersions: "allow" }] as const;
    await expect(today.openCollection(db, "users", { ...USERS, migrations })).rejects.toThrow(
      '"upper"',
    );

    await today.openCollection(db, "users", named("refuse"));
    await expect(release.openCollection(db, "users", USERS)).rejects.toThrow("format 3");
    await expect(users.put({ id: 4, email: "four" })).rejects.toThrow("format 3");
    expect(await newer.verify()).toMatchObject({ records: 4, problems: [] });
  },
);

test.runIf(canInstallRelease(WITH_MIGRATIONS))(
  "a migration that release 0.4.0 has left unfinished holds back only the index that it changes",
  async () => {
    const { release, db } = await writeWithRelease(WITH_MIGRATIONS);
    const options = { ...USERS, migrations: [upperEmail], build: false };
    await release.openCollection(db, "users", options);
    const users = await today.openCollection(db, "users", options);
    expect(await users.by.role.count()).toBe(2);
    await expect(users.by.email.count()).rejects.toThrow("unfinished migration");
    await users.build();
    expect(await users.by.email.get("2@EXAMPLE.COM")).toMatchObject({ id: 2 });
  },
);
