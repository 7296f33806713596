/**
 * Three releases of an issue tracker. Each is deployed while the one before it still runs.
 *
 *   1. Issues have a title, and `who` works on them.
 *   2. They gain a priority, with a default and an index. This release also prepares for the next.
 *   3. `who` is renamed to `owner`, and gets an index.
 */
import { type BuildOptions, type NamedMigration, openCollection } from "@titan/collections";
import { z } from "zod";

type Database = Parameters<typeof openCollection>[0];

const NAME = "{tracker}issues";
const Person = z.string().nullable();
const Priority = z.number().default(3);

const addPriority: NamedMigration = {
  name: "add-priority",
  up: (issue) => ({ priority: 3, ...issue }),
  olderVersions: "allow",
};
const renameWho: NamedMigration = {
  name: "rename-who",
  up: ({ who, ...issue }) => ({ owner: who, ...issue }),
  olderVersions: "allow",
};

export async function openRelease1(db: Database) {
  const issues = await openCollection(db, NAME, {
    schema: z.object({ id: z.number(), title: z.string(), who: Person }),
    key: "id",
  });
  return {
    issues,
    file: (id: number, title: string) => issues.insert({ id, title, who: null }),
    assign: (id: number, who: string) => issues.update(id, (issue) => issue && { ...issue, who }),
  };
}

export async function openRelease2(db: Database, options?: BuildOptions) {
  const issues = await openCollection(db, NAME, {
    ...options,
    schema: z.object({
      id: z.number(),
      title: z.string(),
      priority: Priority,
      who: Person.optional(),
      owner: Person.optional(),
    }),
    key: "id",
    migrations: [addPriority],
    indexes: { priority: { fields: ["priority"] } },
  });
  return {
    issues,
    file: (id: number, title: string) => issues.insert({ id, title, who: null }),
    // It changes whichever field the issue has, so it can run beside release 1 or release 3.
    assign: (id: number, person: string) =>
      issues.update(
        id,
        (issue) => issue && { ...issue, ["owner" in issue ? "owner" : "who"]: person },
      ),
  };
}

export async function openRelease3(db: Database, options?: BuildOptions) {
  const issues = await openCollection(db, NAME, {
    ...options,
    schema: z.object({ id: z.number(), title: z.string(), priority: Priority, owner: Person }),
    key: "id",
    migrations: [addPriority, renameWho],
    indexes: {
      priority: { fields: ["priority"] },
      owner: { fields: ["owner", "priority"], includeMissing: true, ignoreCase: true },
    },
  });
  return {
    issues,
    file: (id: number, title: string) => issues.insert({ id, title, owner: null }),
    assign: (id: number, owner: string) =>
      issues.update(id, (issue) => issue && { ...issue, owner }),
  };
}
