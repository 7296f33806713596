/**
 * Reads the command's encryption keys from files and the environment. They are never given on the
 * command line, which other users of the machine can read, and messages never show them.
 */
import { existingPart, reasonWithoutPath } from "@titan/platform";
import { decodeText } from "@titan/platform/text";
import { ENCRYPTION_KEY_BYTES, type EncryptionOptions } from "../model/encryption-options.js";
import type { CliPorts } from "./ports.js";
import { UsageError } from "./usage.js";

/** Holds keys as `[ID=]KEY`, separated by commas or blanks. */
export const KEYS_VARIABLE = "BITCASK_KEYS";

/**
 * Reads all keys that were given. New files are written with the last one.
 * @param keyFiles `[ID=]PATH`, in the order of the command line
 * @returns `undefined` when there are none
 * @throws UsageError
 */
export async function readKeys(
  keyFiles: readonly string[],
  ports: CliPorts,
): Promise<EncryptionOptions | undefined> {
  const keys = new Map<number, Uint8Array>();
  let keyId = 0;
  const add = (id: number, bytes: Uint8Array): void => {
    if (keys.has(id)) throw new UsageError(`there are two keys with id ${id}`);
    keys.set(id, bytes);
    keyId = id;
  };
  for (const entry of (ports.environment[KEYS_VARIABLE] ?? "").split(/[\s,]+/)) {
    if (entry === "") continue;
    const { id, rest } = withId(entry, KEYS_VARIABLE);
    add(id, decoded(Buffer.from(rest), `key ${id} in ${KEYS_VARIABLE}`));
  }
  const fromVariable = keyId;
  for (const entry of keyFiles) {
    const { id, rest: path } = withId(entry, "--key-file");
    add(id, decoded(await readKeyFile(path, ports), path));
  }
  if (fromVariable !== 0 && keyId !== fromVariable) {
    const text = `new files use key ${keyId} of --key-file, not key ${fromVariable} of ${KEYS_VARIABLE}`;
    ports.writeError(`bitcask: warning: ${text}\n`);
  }
  return keyId === 0 ? undefined : { keyId, key: (id) => keys.get(id) };
}

/** Splits `[ID=]REST`; the id defaults to 1. A `=` at the end of base64 does not mark an id. */
function withId(entry: string, where: string): { readonly id: number; readonly rest: string } {
  const match = /^(\d{1,10})=(?=[^=])/.exec(entry);
  if (match === null) return { id: 1, rest: entry };
  const id = Number(match[1]);
  if (id >= 1 && id < 2 ** 32) return { id, rest: entry.slice(match[0].length) };
  throw new UsageError(`a key id in ${where} must be from 1 to 2^32 - 1`);
}

async function readKeyFile(path: string, ports: CliPorts): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of ports.openInput(path)) {
      bytes += chunk.length;
      if (bytes > 1024) break;
      chunks.push(chunk);
    }
  } catch (error) {
    throw new UsageError(
      `cannot read the key in ${existingPart(path)}: ${reasonWithoutPath(error)}; ` +
        "--key-file takes the path of a readable file, not the key itself",
    );
  }
  return Buffer.concat(chunks);
}

/** Decodes a key given as 32 raw bytes, in hexadecimal, or in base64. @throws UsageError */
function decoded(bytes: Buffer, where: string): Buffer {
  if (bytes.length === ENCRYPTION_KEY_BYTES) return bytes;
  const text = decodeText(bytes).trim();
  if (/^[0-9a-fA-F]{64}$/.test(text)) return Buffer.from(text, "hex");
  const key = Buffer.from(text, "base64");
  if (key.length === ENCRYPTION_KEY_BYTES && key.toString("base64") === text) return key;
  throw new UsageError(
    `${where}: a key must be 32 bytes, 64 hexadecimal digits, or 44 base64 characters`,
  );
}
