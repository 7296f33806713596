import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { addToSeries } from "./backup-series.js";
import { directoryPlace } from "./backup-series-places.js";

test("a series whose first backup is refused removes only the directories that it made", async () => {
  const root = mkdtempSync(join(tmpdir(), "titan-series-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const refuse = () => Promise.reject(new Error("refused"));
  const steps = { create: refuse, inspect: refuse, warn: refuse };
  for (const directory of [root, join(root, "new", "series")])
    await expect(addToSeries(directory, 2, steps)).rejects.toThrow("refused");
  expect(readdirSync(root)).toEqual([]);
});

test("a backup removes an abandoned partial backup, but not one that is still being written", async () => {
  const root = mkdtempSync(join(tmpdir(), "titan-series-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const running = await directoryPlace(root, async () => {});
  const abandoned = join(root, `titan-${"0".repeat(36)}.partial`);
  for (const path of [running.partial, abandoned]) {
    mkdirSync(path);
    utimesSync(path, 0, 0);
  }
  vi.advanceTimersByTime(5_000);
  await vi.waitUntil(() => statSync(running.partial).mtimeMs > 0, { timeout: 20_000 });
  await directoryPlace(root, async () => {});
  expect([running.partial, abandoned].map(existsSync)).toEqual([true, false]);
  await running.abandon();
  expect(readdirSync(root)).toEqual([]);
});
