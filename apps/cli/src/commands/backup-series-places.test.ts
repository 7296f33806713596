import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { addToSeries } from "./backup-series.js";

test("a series whose first backup is refused removes only the directories that it made", async () => {
  const root = mkdtempSync(join(tmpdir(), "titan-series-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const refuse = () => Promise.reject(new Error("refused"));
  const steps = { create: refuse, inspect: refuse, warn: refuse };
  for (const directory of [root, join(root, "new", "series")])
    await expect(addToSeries(directory, 2, steps)).rejects.toThrow("refused");
  expect(readdirSync(root)).toEqual([]);
});
