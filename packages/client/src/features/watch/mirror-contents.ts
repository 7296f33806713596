/**
 * The data of a *mirror*, a local map that follows a range of keys. It holds the decoded values, within
 * a memory limit, and the errors of the entries that could not be decoded.
 */
import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { type Change, ChangeKind, type KeyValue } from "@titan/proto";
import { type ClientError, isClientError, notApplied } from "../../model/errors.js";
import type { MessageCodec } from "../../model/messages.js";

/** A change of a mirror. A key that expires, or whose value no longer decodes, is a `delete`. */
export type MirrorChange<V> =
  | { readonly type: "put"; readonly key: string; readonly value: V }
  | { readonly type: "delete"; readonly key: string; readonly value?: undefined };

/** What listeners have to be told after an update. */
export type MirrorNotice<V> = MirrorChange<V> | ClientError;

type Stored<V> = { readonly revision: number; readonly bytes: number } & (
  | { readonly value: V }
  | { readonly error: ClientError }
);

/** An estimate of what an entry takes in memory beside its key and value. */
const ENTRY_OVERHEAD_BYTES = 128;
/** An entry that holds an error, with its cause and stack, takes about this much. */
const ERROR_OVERHEAD_BYTES = 2_048;

export class MirrorContents<V> {
  readonly #codec: MessageCodec<V, string>;
  readonly #maxBytes: number;
  readonly values = new Map<string, V>();
  readonly invalid = new Map<string, ClientError>();
  readonly #stored = new Map<string, Stored<V>>();
  #bytes = 0;

  constructor(codec: MessageCodec<V, string>, maxBytes: number) {
    this.#codec = codec;
    this.#maxBytes = maxBytes;
  }

  /** @throws ClientError `CLIENT_RESOURCE_EXHAUSTED` */
  apply(changes: readonly Change[]): MirrorNotice<V>[] {
    const notices = changes.flatMap(({ kind, entry }) => {
      if (entry === undefined) return [];
      const next = kind === ChangeKind.PUT ? this.#decode(entry) : undefined;
      return this.#set(nameOf(entry.key), next);
    });
    if (this.#bytes <= this.#maxBytes) return notices;
    const [limit, actual] = [String(this.#maxBytes), String(this.#bytes)];
    const message = `the mirror needs more than maxBytes (${limit}): raise it or mirror a smaller range`;
    throw notApplied("CLIENT_RESOURCE_EXHAUSTED", message, { metadata: { limit, actual } });
  }

  /** Reads all of `source`, and only then replaces the contents. @returns the differences */
  async reload(source: AsyncIterable<readonly Change[]>): Promise<MirrorNotice<V>[]> {
    const loaded = new MirrorContents(this.#codec, this.#maxBytes);
    for await (const changes of source) loaded.apply(changes);
    return [...new Set([...this.#stored.keys(), ...loaded.#stored.keys()])].flatMap((key) => {
      const next = loaded.#stored.get(key);
      // Revisions alone would not do: a recreated cluster uses the same ones
      // again.
      return isUnchanged(this.#stored.get(key), next) ? [] : this.#set(key, next);
    });
  }

  clear(): void {
    for (const map of [this.values, this.invalid, this.#stored]) map.clear();
    this.#bytes = 0;
  }

  #set(key: string, next: Stored<V> | undefined): MirrorNotice<V>[] {
    this.#bytes += (next?.bytes ?? 0) - (this.#stored.get(key)?.bytes ?? 0);
    if (next === undefined) this.#stored.delete(key);
    else this.#stored.set(key, next);
    this.invalid.delete(key);
    if (next !== undefined && "value" in next) {
      this.values.set(key, next.value);
      return [{ type: "put", key, value: next.value }];
    }
    const notices: MirrorNotice<V>[] = this.values.delete(key) ? [{ type: "delete", key }] : [];
    if (next === undefined) return notices;
    this.invalid.set(key, next.error);
    return [...notices, next.error];
  }

  #decode(entry: KeyValue): Stored<V> {
    const { revision } = entry;
    const size = entry.key.length + entry.value.length;
    try {
      // A view of the received bytes would keep their whole message in memory.
      const { value } = this.#codec.entry({ ...entry, value: new Uint8Array(entry.value) });
      freezePlainData(value);
      return { revision, bytes: size + ENTRY_OVERHEAD_BYTES, value };
    } catch (error) {
      if (!isClientError(error)) throw error;
      return { revision, bytes: size + ERROR_OVERHEAD_BYTES, error };
    }
  }
}

/** A value that is nested too deeply to compare counts as changed. */
function isUnchanged(before: unknown, after: unknown): boolean {
  try {
    return isDeepStrictEqual(before, after);
  } catch {
    return false;
  }
}

/** A key that is not UTF-8 gets lone surrogates (as in PEP 383), which no valid key has. */
function nameOf(key: Uint8Array): string {
  if (isUtf8(key)) return Buffer.from(key).toString();
  const escape = (byte: number) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte);
  return Array.from(key, escape).join("");
}

/**
 * Deeply freezes a value, since all readers share it. Class instances are left alone, as freezing
 * may break them.
 */
function freezePlainData(root: unknown): void {
  const found = new Set([root]);
  for (const value of found) {
    if (typeof value !== "object" || value === null) continue;
    const prototype: unknown = Object.getPrototypeOf(value);
    const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
    if (!isPlain && !Array.isArray(value)) continue;
    for (const inner of Object.values(Object.freeze(value))) found.add(inner);
  }
}
