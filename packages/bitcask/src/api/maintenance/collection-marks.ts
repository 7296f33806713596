/**
 * A lost record may leave the indexes of any collection wrong. A repair therefore gives each collection
 * a *mark*, which makes its next opening rebuild it. docs/formats/collections.md describes the keys.
 */

import { attempt, toLatin1 } from "@titan/kv-common";
import type { FileSystem } from "@titan/platform";
import {
  COMPRESSED,
  keyOf,
  type RecordContent,
  storedValueOf,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import type { RecordVisitor } from "../../files/record-scanner.js";
import type { ValueUnpacker } from "../../model/compression/value-packer.js";
import { visitIntact } from "./intact-records.js";
import type { ExaminedFile } from "./store-examination.js";

const DEFINITION = "#definition";
const HASH = 0x23;
const DEFINITION_KEY = /^[^#]+#definition$/;
const DEFINITION_START = '{"format":';
const REPAIRED = Buffer.from("repaired");

/** Returns a mark for each collection that the intact records define. */
export async function findCollectionMarks(
  fileSystem: FileSystem,
  files: readonly ExaminedFile[],
  unpacker: ValueUnpacker,
): Promise<RecordContent[]> {
  const newest = new Map<string, { sequence: number; isDefinition: boolean }>();
  for (const file of files) {
    const visit: RecordVisitor = (header, buffer, at, offset) => {
      const { flags, sequence } = header;
      const bytes = keyOf(header, buffer, at);
      if (bytes.at(-DEFINITION.length) !== HASH) return;
      const key = toLatin1(bytes);
      if (!DEFINITION_KEY.test(key) || sequence < (newest.get(key)?.sequence ?? 0)) return;
      const stored = storedValueOf(header, buffer, at);
      const place = { file: file.member.path, offset };
      const value = flags & COMPRESSED ? attempt(() => unpacker.unpack(stored, place)) : stored;
      // A value whose codec is not at hand may be a definition.
      const mayDefine =
        typeof value !== "object" ||
        toLatin1(value.subarray(0, DEFINITION_START.length)) === DEFINITION_START;
      newest.set(key, { sequence, isDefinition: !(flags & TOMBSTONE) && mayDefine });
    };
    await visitIntact(fileSystem, file, visit);
  }
  return [...newest]
    .filter(([, { isDefinition }]) => isDefinition)
    .map(([key]) => Buffer.from(`${key.slice(0, -DEFINITION.length)}#unverified`, "latin1"))
    .map((key) => ({ key, value: REPAIRED, expiresAt: 0 }));
}
