import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeFileSystem } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import type { Health } from "../model/health.js";
import type { Manifest } from "./format/manifest.js";
import { ManifestStore } from "./manifest-store.js";

test("a manifest amendment is applied after the replacements that were requested before it", async () => {
  const directory = mkdtempSync(join(tmpdir(), "titan-manifest-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const health = { assertSound: () => {} } as Health;
  const first = { generation: 1, files: [], obsoleteFileIds: [] } as unknown as Manifest;
  const store = new ManifestStore(new NodeFileSystem(), directory, health, first);
  void store.replace((current) => ({ ...current, nextImageCrc: 7 }));
  store.amend((current) => ({ ...current, nextImageCrc: undefined }));
  await store.settled();
  expect(store.current).toMatchObject({ generation: 3, nextImageCrc: undefined });
});
