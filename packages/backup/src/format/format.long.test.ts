import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { type BackupPlan, parseManifest } from "../model/manifest.js";
import { Frames, HEADER_BYTES } from "./frames.js";
import { BackupWriter } from "./records.js";
import { readBackup, verifyBackup } from "./verify.js";

const KEY = "a secret of enough length";
const PLAN: BackupPlan = {
  id: "1",
  clusterId: "c",
  baseId: null,
  level: 0,
  startedAt: "2026-01-01T00:00:00.000Z",
  stale: false,
  selection: { keyspaces: null, prefix: "" },
  keyspaces: [{ name: "default", id: 1, defaultTtlMs: 0 }],
};

/** The header and the frames of a backup whose one shard had to be started over. */
async function write(encryptionKey?: string, plan = PLAN, sinceRevision = 0): Promise<Buffer[]> {
  const parts: Buffer[] = [];
  const keep = async (bytes: Uint8Array) => void parts.push(Buffer.from(bytes));
  const sink = { write: keep, finish: async () => {}, close: async () => {} };
  const writer = await BackupWriter.open(sink, { encryptionKey });
  await writer.append({ type: "start", plan, settings: { quotas: [], access: "" } });
  for (const revision of [5, 9]) {
    const pin = { shard: 0, node: 1, revision, pinnedAtMs: 1000, keys: 1 };
    const key = Buffer.from(`key ${plan.id}.${revision}`);
    const entries = [{ key, value: Buffer.from("value"), revision, ttlMs: 500 }];
    await writer.append({ type: "shard", shard: 0, pin });
    await writer.append({ type: "page", keyspaceId: 1, sinceRevision, entries });
  }
  await writer.finish(plan);
  return parts;
}

async function* stream(parts: readonly Uint8Array[]) {
  yield* parts;
}

function refused(parts: readonly Uint8Array[], code: string, encryptionKey?: string) {
  return assert.rejects(verifyBackup(stream(parts), { encryptionKey }), { code });
}

test("readBackup returns only the entries of the last attempt to back up a shard", async () => {
  const found = [];
  for await (const { key, expiresAtMs } of readBackup(stream(await write()))) {
    found.push([Buffer.from(key).toString(), expiresAtMs]);
  }
  expect(found).toEqual([["key 1.9", 1500]]);
});

test("truncation or a flipped bit is detected in each part of each frame", async () => {
  const parts = await write();
  const whole = Buffer.concat(parts);
  let start = 0;
  for (const { length } of parts) {
    for (const at of [0, 3, 7, 9, 11, 20, length - 33, length - 1].map((n) => start + n)) {
      await refused([whole.subarray(0, at)], "BACKUP_INCOMPLETE");
      const altered = whole.map((byte, index) => (index === at ? byte ^ 1 : byte));
      await refused([altered], at < 10 ? "BACKUP_FORMAT" : "BACKUP_CORRUPT");
    }
    start += length;
  }
});

test("a backup with a frame that was dropped, added or copied from another backup is rejected", async () => {
  const [parts, other] = [await write(), await write()];
  await refused([...parts.slice(0, 2), ...parts.slice(4)], "BACKUP_CORRUPT");
  await refused([...parts.slice(0, 2), ...other.slice(2)], "BACKUP_CORRUPT");
  await refused([...parts, ...other], "BACKUP_CORRUPT");
});

test("a file that is not a backup, or has a newer format version, is refused", async () => {
  await refused([Buffer.from('{"key":"a"}\n')], "BACKUP_FORMAT");
  const later = Buffer.concat(await write()).subarray(0, HEADER_BYTES);
  later.writeUInt16BE(3, 8);
  await expect(verifyBackup(stream([later]))).rejects.toThrow(/version 3.*versions 1, 2, 4/);
});

test("an encrypted backup needs its key, and tampering is detected despite a recomputed checksum", async () => {
  const parts = await write(KEY);
  await refused(parts, "BACKUP_KEY");
  await refused(parts, "BACKUP_KEY", `${KEY}!`);
  await refused(await write(), "BACKUP_KEY", KEY);
  await assert.rejects(write("short"), { code: "BACKUP_KEY" });

  const last = parts.at(-1)!;
  last[last.length - 33]! ^= 1;
  const hash = createHash("sha256").update(parts.at(-2)!.subarray(-32));
  last.set(hash.update(last.subarray(8, -32)).digest(), last.length - 32);
  await expect(verifyBackup(stream(parts), { encryptionKey: KEY })).rejects.toThrow(
    "invalid content",
  );
});

test("verification fails if an incremental backup needs a value that no backup in its chain has", async () => {
  const incremental = await write(undefined, { ...PLAN, id: "2", baseId: "1", level: 1 }, 9);
  const chain = [stream(await write()), stream(incremental)];
  await expect(verifyBackup(chain)).rejects.toThrow("in none of these backups");
});

test("a manifest is accepted after a change of text encoding, but not after an edit", async () => {
  const manifest = await verifyBackup(stream(await write()));
  const text = `\uFEFF${JSON.stringify(manifest, undefined, 4).replaceAll("\n", "\r\n")}`;
  for (const encoding of ["utf8", "utf16le"] as const) {
    expect(parseManifest(Buffer.from(text, encoding), "it")).toEqual(manifest);
  }
  const edited = Buffer.from(text.replace('"revision": 9', '"revision": 8'));
  expect(() => parseManifest(edited, "it")).toThrow("altered");
});

test("a backup in format version 2 is read with its sibling values", async () => {
  const found = [];
  for await (const { value, siblings = [] } of readBackup(
    `${import.meta.dirname}/../../test/golden/backup-v2.titan`,
  )) {
    found.push(value, ...siblings.map((one) => one.value));
  }
  expect(found.map((value) => Buffer.from(value).toString())).toEqual(["milk", "milk", "tea"]);
});

test("a backup that was written in version 1 stays readable", async () => {
  const path = `${import.meta.dirname}/../../test/golden/backup-v1.titan`;
  const found = [];
  for await (const { key, value } of readBackup(path, { encryptionKey: KEY })) {
    found.push(Buffer.from(key).toString(), Buffer.from(value).toString());
  }
  expect(found).toEqual(["greeting", "hello"]);
});

test.each([
  [KEY, Buffer.from(`${KEY}\n`)],
  [`${KEY}\n`, KEY],
  [`${KEY}\r\n`, KEY],
])(
  "a backup encrypted with the key %j opens if only the key's line ending differs",
  async (created, given) => {
    const { header } = await Frames.create(created);
    expect((await Frames.open(header, given, "it")).isEncrypted).toBe(true);
    await expect(Frames.open(header, `${KEY}s`, "it")).rejects.toThrow("another key");
  },
  60_000,
);

test("an encryption key with two extra trailing newlines is refused as a different key", async () => {
  const { header } = await Frames.create(KEY);
  await expect(Frames.open(header, `${KEY}\n\n`, "it")).rejects.toThrow("another key");
});
