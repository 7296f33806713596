/** Reads `--encryption-key-file`, and tracks which keys a data directory needs. */

import {
  existingPart,
  type FileSystem,
  readSmallFile,
  reasonOf,
  replaceFile,
} from "@titan/platform";
import { decodeText } from "@titan/platform/text";
import { z } from "zod";
import { decodeJson } from "../../model/json.js";
import { NodeError } from "../../model/node-error.js";
import { HAS_NUL_BYTES, readSettingsFile } from "../../model/settings/text-file.js";
import { DataKeys } from "./data-keys.js";

const MAX_FILE_BYTES = 16 * 1024;
const ADVICE =
  "a key is 64 hexadecimal digits or 44 base64 characters; generate one with: openssl rand -hex 32";

/** @throws NodeError `NODE_CONFIG_INVALID` */
export async function readKeyFile(path: string): Promise<DataKeys> {
  let bytes: Buffer;
  try {
    bytes = readSettingsFile(path);
  } catch (error) {
    const advice = "specify the path of a file, not the key itself";
    throw invalid(existingPart(path), `cannot be read: ${reasonOf(error)}; ${advice}`);
  }
  return parseKeyFile(bytes, path);
}

/** Takes one key per line, and skips blank lines and `#` comments. */
export function parseKeyFile(bytes: Uint8Array, path: string): DataKeys {
  if (bytes.length > MAX_FILE_BYTES) throw invalid(path, `is larger than 16 KiB; ${ADVICE}`);
  const lines = decodeText(bytes).split(/\r\n?|\n/);
  const [current, ...others] = lines.flatMap((line, at) => {
    const text = line.replace(/#.*/, "").trim();
    if (text === "") return [];
    const key = decodeKey(text);
    if (key !== undefined) return [key];
    throw invalid(path, `has no valid key in line ${at + 1}: ${problemOf(text)}; ${ADVICE}`);
  });
  if (current === undefined) throw invalid(path, `holds no key; ${ADVICE}`);
  return new DataKeys(current, others);
}

function decodeKey(text: string): Buffer | undefined {
  if (/^[0-9a-f]{64}$/i.test(text)) return Buffer.from(text, "hex");
  return /^[a-z0-9+/]{43}=$/i.test(text) ? Buffer.from(text, "base64") : undefined;
}

function problemOf(line: string): string {
  if (line.includes("\0")) return HAS_NUL_BYTES;
  if (/[^\t -~]/.test(line)) return "it contains binary data or non-ASCII characters";
  if (line.startsWith("-----BEGIN")) return "it is a PEM file";
  if (/["']/.test(line)) return "it contains quotes";
  if (/^0x[0-9a-f]{64}$|[=:].{32}/i.test(line)) return "it has a name or prefix before the key";
  if (/[^a-z0-9+/=]/i.test(line)) return "it contains spaces or punctuation";
  return `it has ${line.length} ${/^[0-9a-f]+$/i.test(line) ? "hexadecimal digits" : "base64 characters"}`;
}

function invalid(path: string, problem: string): NodeError {
  return new NodeError("NODE_CONFIG_INVALID", `--encryption-key-file ${path} ${problem}`);
}

/**
 * `encryption.json` lists the ids of the keys that a data directory needs, so that a node without
 * them stops before it touches anything. It lists several until a change of key is complete.
 */
const FILE = "encryption.json";
/** The key ID that stands for unencrypted data. */
const NO_KEY = 0;
const schema = z.object({ keyIds: z.array(z.int().min(0)).min(1) });

/**
 * @returns the ids in use
 * @throws NodeError `NODE_CONFIG_INVALID` if `keys` lacks one of them; `NODE_DATA_DAMAGED`
 */
export async function checkKeysInUse(
  fileSystem: FileSystem,
  dataDir: string,
  keys: DataKeys | undefined,
): Promise<readonly number[]> {
  const path = fileSystem.join(dataDir, FILE);
  const bytes = await readSmallFile(fileSystem, path);
  const used = bytes === undefined ? [NO_KEY] : parse(bytes, path);
  const missing = used.find((id) => id !== NO_KEY && keys?.ids.includes(id) !== true);
  if (missing === undefined) return used;
  const advice =
    keys === undefined
      ? "start the node with --encryption-key-file"
      : `add it to --encryption-key-file, which has only key ${keys.ids.join(", ")}`;
  throw new NodeError(
    "NODE_CONFIG_INVALID",
    `data directory ${dataDir} is encrypted with key ${missing}: ${advice}; nothing was changed`,
  );
}

export function writeKeysInUse(
  fileSystem: FileSystem,
  dataDir: string,
  ids: readonly number[],
): Promise<void> {
  const text = `${JSON.stringify({ keyIds: [...new Set(ids)] })}\n`;
  return replaceFile(fileSystem, dataDir, FILE, Buffer.from(text));
}

function parse(bytes: Buffer, path: string): readonly number[] {
  try {
    return decodeJson(schema, bytes).keyIds;
  } catch (cause) {
    const message = `${path} is damaged: remove it, and start with the same --encryption-key-file`;
    throw new NodeError("NODE_DATA_DAMAGED", message, { cause });
  }
}
