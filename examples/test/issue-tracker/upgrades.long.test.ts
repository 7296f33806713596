/** The issue tracker upgrades twice, while its older release writes and the migrating process is killed. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { openShared } from "@titan/bitcask/shared";
import { TitanClient } from "@titan/client";
import type { BuildProgress } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";
import { openRelease1, openRelease2, openRelease3 } from "../../issue-tracker.js";

const RECORDS = 6000;
const EXAMPLES = join(import.meta.dirname, "../..");
const timeoutMs = 120_000;

const PLACES = {
  async "shared store"() {
    const place = await mkdtemp(join(tmpdir(), "titan-tracker-"));
    onTestFinished(() => rm(place, { recursive: true }));
    return { place, db: await openShared(place, { timeoutMs }) };
  },
  async cluster() {
    const cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: timeoutMs });
    onTestFinished(() => cluster.shutdown());
    const place = cluster.endpoint("n1");
    return { place, db: new TitanClient({ endpoints: [place], timeoutMs }) };
  },
};

/** The example as JavaScript, for other processes. */
async function compileExample(): Promise<string> {
  const { transpile } = createRequire(join(EXAMPLES, "../package.json"))("typescript");
  const source = await readFile(join(EXAMPLES, "issue-tracker.ts"), "utf8");
  const file = join(EXAMPLES, ".snippets/issue-tracker/index.mjs");
  await mkdir(join(file, ".."), { recursive: true });
  await writeFile(file, transpile(source, { target: "es2022", module: "es2022" }));
  return pathToFileURL(file).href;
}

async function killMidway(release: number, place: string): Promise<number> {
  const args = [await compileExample(), `${release}`, place];
  const child = fork(join(import.meta.dirname, "upgrader.mjs"), args, { execArgv: [] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exit = once(child, "exit");
  const [progress] = (await Promise.race([once(child, "message"), exit])) as [BuildProgress];
  child.kill("SIGKILL");
  expect(await exit).toEqual([null, "SIGKILL"]);
  expect(progress.index).toBe("(migrations)");
  return progress.done;
}

interface Release {
  file(id: number, title: string): Promise<unknown>;
  assign(id: number, person: string): Promise<unknown>;
}

test.each(Object.entries(PLACES))("the issue tracker upgrades twice on a %s", async (_, start) => {
  const { place, db } = await start();
  onTestFinished(() => db.close());
  const owners: (string | null)[] = Array.from({ length: RECORDS }, () => null);
  const first = await openRelease1(db);
  await first.issues.putMany(owners.map((who, id) => ({ id, title: `Issue ${id}`, who })));
  const write = async (release: Release) => {
    const id = owners.push(null) - 1;
    await release.file(id, `Issue ${id}`);
    for (const assigned of [(id * 7919) % RECORDS, id - 1]) {
      const person = ["Ada", "ADA", "Grace"][(id + assigned) % 3]!;
      await release.assign(assigned, person);
      owners[assigned] = person;
    }
  };
  const upgrade = async <R>(
    older: Release,
    release: number,
    open: (store: typeof db, options: object) => Promise<R>,
  ) => {
    const stop = new AbortController();
    const before = owners.length;
    const writing = (async () => {
      for (; !stop.signal.aborted && owners.length < before + 5000; await setImmediate())
        await write(older);
    })();
    const killedAt = Math.max(await killMidway(release, place), await killMidway(release, place));
    const steps: BuildProgress[] = [];
    const opened = await open(db, {
      timeoutMs,
      onProgress: (one: BuildProgress) => steps.push(one),
    });
    stop.abort();
    await writing;
    expect(owners.length).toBeGreaterThan(before);
    expect(steps[0]?.index).toBe("(migrations)");
    expect(steps[0]?.done).toBeGreaterThan(killedAt);
    for (let count = 0; count < 5; count++) await write(older);
    return opened;
  };

  const second = await upgrade(first, 2, openRelease2);
  expect(await second.issues.verify()).toMatchObject({ problems: [] });
  expect(await second.issues.by.priority.count({ prefix: [3] })).toBe(owners.length);
  await second.issues.update(0, (issue) => issue && { ...issue, priority: 1 });
  await first.assign(0, "Ada");
  owners[0] = "Ada";

  const third = await upgrade(second, 3, openRelease3);
  expect(await third.issues.verify()).toMatchObject({ problems: [] });
  for (const person of [null, "ada", "grace"]) {
    const assigned = owners.filter((owner) => (owner?.toLowerCase() ?? null) === person);
    expect(await third.issues.by.owner.count({ prefix: [person] })).toBe(assigned.length);
  }
  const stored: unknown[] = [];
  const texts = (db as TitanClient).view({ values: "string" });
  for await (const text of texts.values({ prefix: "{tracker}issues#r#" }))
    stored.push(JSON.parse(text));
  const issue = (owner: string | null, id: number) => ({
    id,
    title: `Issue ${id}`,
    priority: id === 0 ? 1 : 3,
    owner,
    "#version": 2,
  });
  expect(stored).toEqual(owners.map(issue));
  expect(await third.issues.verify()).toMatchObject({ records: owners.length, problems: [] });
});
