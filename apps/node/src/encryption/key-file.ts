/** Reads `--encryption-key-file`. Messages never show any of its content. */
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { reasonOf } from "@titan/platform";
import { decodeText } from "../config/text-file.js";
import { NodeError } from "../node-error.js";
import { DataKeys } from "./data-keys.js";

const MAX_FILE_BYTES = 16 * 1024;
const ADVICE =
  "a key is 64 hexadecimal digits or 44 of base64; make one with: openssl rand -hex 32";

/** @throws NodeError `NODE_CONFIG_INVALID` */
export async function readKeyFile(path: string): Promise<DataKeys> {
  if (decodeKey(path) !== undefined) {
    const message = "--encryption-key-file takes the path of a file, not the key itself";
    throw new NodeError("NODE_CONFIG_INVALID", message);
  }
  const content = createReadStream(path, { end: MAX_FILE_BYTES });
  const bytes = await buffer(content).catch((error: unknown) => {
    throw invalid(path, `cannot be read: ${reasonOf(error)}`);
  });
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
    if (key === undefined) throw invalid(path, `has no valid key in line ${at + 1}; ${ADVICE}`);
    return [key];
  });
  if (current === undefined) throw invalid(path, `holds no key; ${ADVICE}`);
  return new DataKeys(current, others);
}

function decodeKey(text: string): Buffer | undefined {
  if (/^[0-9a-f]{64}$/i.test(text)) return Buffer.from(text, "hex");
  return /^[a-z0-9+/]{43}=$/i.test(text) ? Buffer.from(text, "base64") : undefined;
}

function invalid(path: string, problem: string): NodeError {
  return new NodeError("NODE_CONFIG_INVALID", `--encryption-key-file ${path} ${problem}`);
}
