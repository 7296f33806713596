/** Four writers, two of them with an older definition, run through an index build and are killed. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openShared } from "@titan/bitcask/shared";
import { seedFrom } from "@titan/bitcask/testing";
import { TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";

const RECORDS = 5000;
const MIN_KILLS = 8;
const SEED = seedFrom(process.env, 1);
const WRITER = join(import.meta.dirname, "writer.mjs");

const PLACES = {
  async "shared store"() {
    const place = await mkdtemp(join(tmpdir(), "titan-collections-"));
    onTestFinished(() => rm(place, { recursive: true }));
    // The test closes its handle, so that a writer owns the store.
    return {
      place,
      open: () => openShared(place, { timeoutMs: 120_000 }),
      restart: async () => {},
    };
  },
  async cluster() {
    const cluster = await TestCluster.start({ waitTimeoutMs: 120_000 });
    onTestFinished(() => cluster.shutdown());
    const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
    return {
      place: endpoints.join(),
      open: async () => new TitanClient({ endpoints, timeoutMs: 120_000 }),
      restart: async () => {
        await cluster.crash("n2");
        await cluster.start("n2");
      },
    };
  },
};

test.each(Object.entries(PLACES))(
  `indexes stay consistent with their records when processes are killed, on a %s (TITAN_SEED=${SEED})`,
  async (_, start) => {
    const { place, open, restart } = await start();
    {
      await using db = await open();
      const users = await openCollection(db, "users", { key: "id" });
      const user = (id: number) => ({
        id,
        email: `email-${id}`,
        handle: `handle-${id}`,
        tags: ["0"],
        age: 1,
      });
      await users.putMany(Array.from({ length: RECORDS }, (_, id) => user(id)));
      await openCollection(db, "users", {
        key: "id",
        indexes: { email: { fields: ["email"], unique: true } },
      });
    }
    const counts: Record<string, number> = {};
    const crashes: unknown[] = [];
    let nextSeed = SEED;
    const launch = (at: number) =>
      fork(WRITER, [at < 2 ? "old" : "new", place, `${RECORDS}`, `${nextSeed++}`], {
        execArgv: [],
      })
        .on("message", (what: string) => (counts[what] = (counts[what] ?? 0) + 1))
        .on("exit", (code) => code !== null && crashes.push(code));
    const writers: ChildProcess[] = [];
    const kill = async (at: number) => {
      if (writers[at]!.kill("SIGKILL")) await once(writers[at]!, "exit");
    };
    const killAll = async () => void (await Promise.all(writers.map((_, at) => kill(at))));
    onTestFinished(killAll);
    const more = async (what: string, count: number) => {
      const goal = (counts[what] ?? 0) + count;
      await expect
        .poll(() => crashes.length > 0 || counts[what]! >= goal, { interval: 5 })
        .toBe(true);
      expect(crashes).toEqual([]);
    };

    // Writers pause while others start, so that the processor time goes to writes beside the build.
    const startTogether = async (places: number[]) => {
      for (const writer of writers) if (!writer.killed) writer.send("pause");
      for (const at of places) writers[at] = launch(at);
      await more("started", places.length);
      for (const writer of writers) writer.send("resume");
    };

    await startTogether([0, 1]);
    await more("wrote old", 20);
    await startTogether([2, 3]);
    // Two indexes take at least 20 steps, so these kills fall into the build.
    for (let kills = 0; kills < MIN_KILLS; kills++) {
      await more("step", 1);
      const victims = [kills % 2, 2, 3];
      await Promise.all(victims.map(kill));
      if (kills === 3) await restart();
      await startTogether(victims);
    }
    await using db = await open();
    const users = await openCollection(db, "users", { key: "id" });
    const states = async () => (await users.indexes()).map(({ state }) => state);
    await expect.poll(states, { timeout: 240_000 }).toEqual(["ready", "ready", "ready"]);
    await Promise.all([more("wrote old", 20), more("wrote new", 20), more("duplicate", 5)]);
    expect(await users.verify()).toMatchObject({ problems: [] });
    await killAll();

    expect(await users.verify()).toMatchObject({ problems: [] });
    const { items } = await users.list({ limit: RECORDS });
    for (const field of ["email", "handle"]) {
      expect(new Set(items.map((user) => user[field])).size).toBe(items.length);
    }
  },
);
