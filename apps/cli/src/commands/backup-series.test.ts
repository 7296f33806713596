import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupManifest } from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { addToSeries } from "./backup-series.js";

const nameOf = (day: number): string => `titan-2026010${day}T030000000Z`;

function series(keep: number) {
  const directory = mkdtempSync(join(tmpdir(), "titan-series-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const add = (day: number, fields: object = {}) =>
    addToSeries(directory, keep, async (path) => {
      mkdirSync(path);
      if (fields instanceof Error) throw fields;
      const startedAt = `2026-01-0${day}T03:00:00.000Z`;
      const manifest = { clusterId: "a", selection: {}, startedAt, ...fields } as BackupManifest;
      writeFileSync(join(path, "manifest.json"), JSON.stringify(manifest));
      return manifest;
    });
  return { directory, add, list: () => readdirSync(directory).sort() };
}

test("only the oldest backups of the same cluster and selection are removed", async () => {
  const { directory, add, list } = series(2);
  for (const name of ["lost+found", nameOf(1)]) mkdirSync(join(directory, name));
  await add(2, { clusterId: "b" });
  await add(3, { selection: { keyspaces: ["shop"] } });
  for (const day of [4, 5, 6]) await add(day);
  expect(list()).toEqual(["lost+found", ...[1, 2, 3, 5, 6].map(nameOf)]);
});

test("a failed backup removes nothing, and a new one is kept after the clock went back", async () => {
  const { add, list } = series(1);
  await add(5);
  await expect(add(6, new Error("disk full"))).rejects.toThrow("disk full");
  expect(list()).toContain(nameOf(5));
  await add(4);
  expect(list()).toEqual([nameOf(4)]);
});
