/** The recipe "A recurring job", while deployments change its period. */
import { readFileSync, writeFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Bitcask } from "@titan/bitcask";
import { ManualClock, MemoryFileSystem } from "@titan/bitcask/testing";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeDocPrograms } from "../scripts/doc-programs.mjs";

const HOUR_MS = 3_600_000;
const { file, code } = writeDocPrograms("period", ["docs/recipes.md"])
  .map(({ file }) => ({ file, code: readFileSync(file, "utf8") }))
  .find(({ code }) => code.includes("function everyHour("))!;
const body = code
  .slice(0, code.lastIndexOf("\n}\n") + 3)
  .replace(/^await using db.*/m, "export async function make(db, EVERY_MS) {")
  .replace(/^const EVERY_MS.*/m, "");
writeFileSync(file, `${body}return everyHour;\n}`);

async function setUp() {
  const { make } = await import(file);
  const clock = new ManualClock();
  clock.advance(24 * HOUR_MS - (clock.wallMs() % (24 * HOUR_MS)));
  const startMs = clock.wallMs();
  const ports = { clock, fileSystem: new MemoryFileSystem() };
  const db = await Bitcask.open("/db", { values: "string", ports });
  vi.spyOn(Date, "now").mockImplementation(() => clock.wallMs());
  const stops: (() => Promise<void>)[] = [];
  onTestFinished(async () => {
    for (const stop of stops) await stop();
    vi.restoreAllMocks();
    await db.close();
  });
  const settle = async () => {
    for (let turn = 0; turn < 60; turn++) await nextTurn();
  };
  const hours: number[] = [];
  return {
    hours,
    queue: await openQueue(db, "{app}reports"),
    /** Starts a process with this period. @returns a function that stops it */
    deploy: async (periodHours: number) => {
      const controller = new AbortController();
      const task = (due: Date) => hours.push((due.getTime() - startMs) / HOUR_MS);
      const work = (await make(db, periodHours * HOUR_MS))(task, controller.signal);
      await settle();
      const stop = () => (controller.abort(), work);
      stops.push(stop);
      return stop;
    },
    pass: async (count: number) => {
      for (let hour = 0; hour < count; hour++) {
        clock.advance(HOUR_MS);
        await settle();
      }
    },
  };
}

test("a shorter period applies at once, and the old series ends beside an old process", async () => {
  const { hours, queue, deploy, pass } = await setUp();
  await deploy(3);
  await deploy(1);
  await pass(7);
  expect(hours).toEqual([1, 2, 3, 4, 5, 6, 7]);
  expect(await queue.count()).toBe(1);
});

test("an old process that takes a job of the new period continues the new series", async () => {
  const { hours, deploy, pass } = await setUp();
  await deploy(1);
  await (await deploy(2))();
  await pass(6);
  expect(hours).toEqual([2, 4, 6]);
});

test.each([
  { after: 1, expected: [1, 3, 6, 9] },
  { after: 4, expected: [1, 2, 3, 4, 6, 9] },
])("a rollback after $after hours resumes one series", async ({ after, expected }) => {
  const { hours, queue, deploy, pass } = await setUp();
  await (await deploy(3))();
  const stop = await deploy(1);
  await pass(after);
  await stop();
  await deploy(3);
  await pass(9 - after);
  expect(hours).toEqual(expected);
  expect(await queue.count()).toBe(1);
});
