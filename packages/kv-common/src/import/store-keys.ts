/**
 * Reads an embedded store's encryption keys for a command, from files and the environment. They are
 * never given on the command line, which other users of the machine can read, and messages never
 * show them.
 */
import { existingPart, reasonWithoutPath } from "@titan/platform";
import { decodeText } from "@titan/platform/text";

/** Holds keys as `[ID=]KEY`, separated by commas or blanks. */
const KEYS_VARIABLE = "BITCASK_KEYS";
const ENCRYPTION_KEY_BYTES = 32;

export interface StoreKeyPorts {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly openInput: (path: string) => AsyncIterable<Uint8Array>;
  readonly warn: (text: string) => void;
}

/** The store's option `encryption`. */
export interface StoreKeys {
  readonly keyId: number;
  readonly key: (id: number) => Uint8Array | undefined;
}

/**
 * Reads all keys that were given. New files are written with the last one.
 * @param keyFiles `[ID=]PATH`, in the order of the command line
 * @returns `undefined` when there are none
 * @throws TypeError
 */
export async function readStoreKeys(
  keyFiles: readonly string[],
  ports: StoreKeyPorts,
): Promise<StoreKeys | undefined> {
  const keys = new Map<number, Uint8Array>();
  let keyId = 0;
  const add = (id: number, bytes: Uint8Array): void => {
    if (keys.has(id)) throw new TypeError(`there are two keys with id ${id}`);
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
    ports.warn(text);
  }
  return keyId === 0 ? undefined : { keyId, key: (id) => keys.get(id) };
}

/** Splits `[ID=]REST`; the id defaults to 1. A `=` at the end of base64 does not mark an id. */
function withId(entry: string, where: string): { readonly id: number; readonly rest: string } {
  const match = /^(\d{1,10})=(?=[^=])/.exec(entry);
  if (match === null) return { id: 1, rest: entry };
  const id = Number(match[1]);
  if (id >= 1 && id < 2 ** 32) return { id, rest: entry.slice(match[0].length) };
  throw new TypeError(`a key id in ${where} must be from 1 to 2^32 - 1`);
}

async function readKeyFile(path: string, ports: StoreKeyPorts): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of ports.openInput(path)) {
      bytes += chunk.length;
      if (bytes > 1024) break;
      chunks.push(chunk);
    }
  } catch (error) {
    // oxlint-disable-next-line preserve-caught-error -- the cause has the path, which may be a key
    throw new TypeError(
      `cannot read the key in ${existingPart(path)}: ${reasonWithoutPath(error)}; ` +
        "--key-file takes the path of a readable file, not the key itself",
    );
  }
  return Buffer.concat(chunks);
}

/** Decodes a key given as 32 raw bytes, in hexadecimal, or in base64. @throws TypeError */
function decoded(bytes: Buffer, where: string): Buffer {
  if (bytes.length === ENCRYPTION_KEY_BYTES) return bytes;
  const text = decodeText(bytes).trim();
  if (/^[0-9a-fA-F]{64}$/.test(text)) return Buffer.from(text, "hex");
  const key = Buffer.from(text, "base64");
  if (key.length === ENCRYPTION_KEY_BYTES && key.toString("base64") === text) return key;
  throw new TypeError(
    `${where}: a key must be 32 bytes, 64 hexadecimal digits, or 44 base64 characters`,
  );
}
