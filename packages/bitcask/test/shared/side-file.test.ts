import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { changesOf } from "../../src/api/bitcask.js";
import { Bitcask } from "../../src/index.js";
import { SideFile } from "../../src/shared/owner/side-file.js";

test("appending to the take() reservations file fails after an older copy has overwritten it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "bitcask-side-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const db = await Bitcask.open(folder, { sync: "never" });
  const file = await SideFile.at(changesOf(db).store, join(folder, "holds"), "holds");
  file.replace((fields) => fields.varint(1));
  const older = readFileSync(file.path);
  file.append((fields) => fields.varint(2));
  writeFileSync(file.path, older);
  expect(() => file.append((fields) => fields.varint(3))).toThrow("replaced or truncated");
  expect(() => file.overwrite((fields) => fields.varint(3))).toThrow("replaced or truncated");
  file.close();
  await db.close();
});
