import { expect, test } from "vitest";
import type { BackupPlan } from "../model/manifest.js";
import { readObject } from "../model/storage.js";
import { memoryStorage } from "../storage/memory-storage.js";
import { decodeManifest, encodeManifest } from "./manifest-file.js";
import { BackupWriter } from "./records.js";
import { openDirectorySink } from "./sinks.js";
import { MANIFEST_FILE } from "./sources.js";
import { verifyBackup } from "./verify.js";

const encryptionKey = "0123456789abcdef";
const PLAN: BackupPlan = {
  id: "1",
  clusterId: "cluster",
  baseId: null,
  level: 0,
  startedAt: "2027-01-01T00:00:00.000Z",
  stale: false,
  selection: { keyspaces: ["takeover"], prefix: "616461" },
  keyspaces: [{ name: "takeover", id: 2, defaultTtlMs: 0 }],
};

async function write(key: string | undefined) {
  const storage = memoryStorage();
  const sink = await openDirectorySink(storage, false);
  const writer = await BackupWriter.open(sink, { encryptionKey: key });
  await writer.append({ type: "start", plan: PLAN, settings: { quotas: [], access: "" } });
  const manifest = await writer.finish(PLAN);
  await sink.close();
  return { storage, manifest, file: Buffer.from((await readObject(storage, MANIFEST_FILE))!) };
}

test("the manifest of an encrypted backup shows only its ID, time and key check", async () => {
  const { storage, manifest, file } = await write(encryptionKey);
  for (const text of [file.toString(), await encodeManifest(manifest, { encryptionKey })]) {
    const { header, sealed, checksum: _, ...shown } = JSON.parse(text) as Record<string, string>;
    expect(shown).toEqual({ version: 4, id: "1", startedAt: PLAN.startedAt });
    expect(header).toBe(manifest.header);
    expect(Buffer.from(sealed!, "base64").includes("takeover")).toBe(false);
    expect(await decodeManifest(Buffer.from(text), { encryptionKey })).toEqual(manifest);
  }
  expect(await verifyBackup(storage, { encryptionKey })).toEqual(manifest);
  await expect(decodeManifest(file)).rejects.toMatchObject({ code: "BACKUP_KEY" });
  await expect(encodeManifest(manifest)).rejects.toMatchObject({ code: "BACKUP_KEY" });
});

test("an encrypted manifest of another backup is noticed", async () => {
  const [{ storage }, { file }] = [await write(encryptionKey), await write(encryptionKey)];
  await storage.delete(MANIFEST_FILE);
  await storage.write(MANIFEST_FILE, file);
  await expect(verifyBackup(storage, { encryptionKey })).rejects.toThrow("another backup");
});

test("a backup without a key keeps version 2 and its readable manifest", async () => {
  const { manifest, file } = await write(undefined);
  expect(JSON.parse(file.toString())).toEqual({ ...manifest, version: 2 });
});
