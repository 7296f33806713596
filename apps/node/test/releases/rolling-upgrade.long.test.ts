/** The upgrade of docs/operate/upgrade.md on real processes, while programs of both releases run. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { TitanClient } from "@titan/client";
import { backup } from "@titan/client/backup";
import * as collections from "@titan/collections";
import * as queues from "@titan/collections/queue";
import { expect } from "vitest";
import { z } from "zod";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { importSdk, lastRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";
import { type UpgradedCluster, withUpgradedCluster } from "./upgraded-cluster.js";

type Libraries = Pick<typeof collections, "openCollection"> &
  Pick<typeof queues, "openQueue"> & { backup: typeof backup };
type Program = Awaited<ReturnType<typeof openProgram>>;

async function releasedLibraries({ directory }: UpgradedCluster): Promise<Libraries> {
  const dist = join(directory, "node_modules/@titan/collections/dist");
  const load = (path: string) => import(pathToFileURL(join(dist, path)).href);
  const sdk = await importSdk(lastRelease());
  return { ...(await load("index.js")), ...(await load("queue/index.js")), backup: sdk.backup };
}

/** Opens one collection as two versions of an application do, before and after a migration. */
async function openProgram({ openCollection, openQueue, backup }: Libraries, db: TitanClient) {
  const unmigrated = await openCollection(db, "notes", { key: "id" });
  const notes = await openCollection(db, "notes", {
    schema: z.object({ id: z.number(), title: z.string() }),
    key: "id",
    migrations: [
      {
        name: "title",
        up: ({ name, ...note }) => ({ title: name, ...note }),
        olderVersions: "allow",
      },
    ],
    indexes: { title: { fields: ["title"], unique: true, ignoreCase: true } },
  });
  const mails = await openQueue<number>(db, "mails", { backoffMs: [1] });
  return { db, unmigrated, notes, mails, backup };
}

/** Runs one attempt of the next job, and returns what its handler received. */
async function attemptOnce({ mails }: Program, outcome: "fails" | "succeeds") {
  const stop = new AbortController();
  const received: unknown[] = [];
  await mails.work(
    (job, { attempt }) => {
      received.push({ job, attempt });
      stop.abort();
      if (outcome === "fails") throw new Error("planned");
    },
    { signal: stop.signal, onError() {} },
  );
  return received;
}

/** One program reads and continues what the other has written. */
async function handOver(writer: Program, reader: Program, id: number): Promise<void> {
  await writer.unmigrated.put({ id, name: `Note ${id}` });
  expect(await reader.notes.by.title.get(`NOTE ${id}`)).toEqual({ id, title: `Note ${id}` });
  expect(await reader.notes.by.title.count()).toBe(id);

  await reader.mails.add(id);
  expect(await attemptOnce(writer, "fails")).toEqual([{ job: id, attempt: 1 }]);
  expect(await attemptOnce(reader, "succeeds")).toEqual([{ job: id, attempt: 2 }]);

  const numbers = Array.from({ length: id }, (_, at) => String(at + 1));
  await writer.db.keyspace("carts").put(String(id), String(id));
  expect(await reader.db.keyspace("carts").getMany(numbers)).toEqual(numbers);

  await writer.db.put("last", String(id));
  await using snapshot = await reader.db.snapshot();
  await writer.db.delete("last");
  expect(await snapshot.get("last")).toBe(String(id));
}

testWith(lastRelease())(
  "a rolling upgrade with one step back fails no call",
  { timeout: 900_000 },
  () =>
    withUpgradedCluster(async (cluster) => {
      const { directory, nodes, client, oldClient, levels, restart, progress } = cluster;
      const first = nodes[0]!;
      await expect.poll(levels).toEqual(nodes.map(() => LOWEST_LEVEL));
      await oldClient.admin.createKeyspace("carts", { quorum: true });
      await oldClient.alter.growShards(3);
      await expect.poll(async () => (await oldClient.status()).cluster?.shards.length).toBe(3);
      const old = await openProgram(await releasedLibraries(cluster), oldClient);
      const today = await openProgram({ ...collections, ...queues, backup }, client);
      let id = 0;
      const use = async (): Promise<void> => {
        await progress();
        await handOver(old, today, ++id);
        await handOver(today, old, ++id);
        // A backup must log nothing that prevents the step back.
        for (const [at, program] of [old, today].entries())
          await program.backup(program.db, join(directory, `backup-${id}-${at}`));
      };

      await client.admin.pauseBalancer();
      const upgrades = nodes.map((node) => [node, "today"] as const);
      for (const [node, build] of [...upgrades, [first, "released"], [first, "today"]] as const) {
        await restart(node, build);
        await use();
        expect(levels()).toEqual(nodes.map(() => LOWEST_LEVEL));
      }
      await client.admin.resumeBalancer();
      await expect.poll(levels).toEqual(nodes.map(() => FEATURE_LEVEL));
      await use();
      for (const { notes, mails } of [old, today]) {
        expect(await notes.verify()).toMatchObject({ records: id, problemCount: 0 });
        expect(await mails.stats()).toMatchObject({ due: 0, delayedOrRunning: 0, dead: 0 });
      }
    }),
);
