/** Release b4920257 runs here itself, with the features that 2d6265e2 did not have. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as sdk from "@titan/client";
import * as collections from "@titan/collections";
import { expect } from "vitest";
import { z } from "zod";
import { importSdk } from "./install-release.mjs";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "b4920257";

/** Opens one collection as two versions of an application do, before and after a migration. */
async function openNotes({ openCollection }: typeof collections, db: sdk.TitanClient) {
  const unmigrated = await openCollection(db, "notes", { key: "id" });
  const notes = await openCollection(db, "notes", {
    schema: z.object({ id: z.number(), title: z.string() }),
    key: "id",
    migrations: [({ name, ...note }) => ({ title: name, ...note })],
    indexes: { title: { fields: ["title"], unique: true, ignoreCase: true } },
  });
  return { db, unmigrated, notes };
}

testWith(from)(
  "both releases share migrations and tuple keys at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster({ from, exactlyOnce: true }, async (cluster) => {
      const { directory, client, oldClient, level, upgrade } = cluster;
      await expect.poll(level).toBe(9);
      const entry = join(directory, "node_modules/@titan/collections/dist/index.js");
      const released = (await import(pathToFileURL(entry).href)) as typeof collections;
      const old = { sdk: await importSdk(from), ...(await openNotes(released, oldClient)) };
      const today = { sdk, ...(await openNotes(collections, client)) };
      let records = 0;
      const use = async (): Promise<void> => {
        for (const [writer, reader] of [
          [old, today],
          [today, old],
        ] as const) {
          const id = ++records;
          await writer.unmigrated.put({ id, name: `Note ${id}` });
          expect(await reader.notes.by.title.get(`NOTE ${id}`)).toEqual({
            id,
            title: `Note ${id}`,
          });
          // Concurrent writes may share a request, which nodes of both releases must serve.
          const burst = [++records, ++records, ++records];
          await Promise.all(
            burst.map((one) => writer.notes.insert({ id: one, title: String(one) })),
          );
          expect(await reader.notes.by.title.count()).toBe(records);
          const tuple = ["note", id, new Date(id)];
          await writer.db.put(writer.sdk.encodeKey(tuple), "stored");
          expect(await reader.db.get(reader.sdk.encodeKey(tuple))).toBe("stored");
        }
      };
      await use();
      await upgrade(use);
      for (const { notes } of [old, today])
        expect(await notes.verify()).toMatchObject({ records, problemCount: 0 });
    }),
);
