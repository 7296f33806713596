/**
 * A storage adapter that keeps Keyv's entries in a Titan cluster. It implements the interface of Keyv
 * 5, which Keyv 6 also accepts, and imports neither version.
 *
 * A *legacy* entry is one that an earlier release stored without its namespace prefix. A *marker* is an
 * extra key that records that a namespace exists, so that `clear()` and `iterator()` can tell its
 * entries from those of a namespace with an overlapping prefix. `KeyvNamespaces` has the rules for
 * both.
 */
import { EventEmitter } from "node:events";
import { checkEntry, KeyvNamespaces, toPut } from "@titan/kv-common/keyv";
import { deleteEach, partlyDone } from "../call/many.js";
import type { TitanClient as Api } from "../features/client/api.js";
import { clearRanges } from "../features/client/clear-range.js";
import { isClientError } from "../model/errors.js";
import { type ClientOptions, mapList } from "../model/options.js";
import type { PutEntry } from "../model/requests.js";
import { TitanClient } from "../titan-client.js";

export interface KeyvTitanEntry {
  readonly key: string;
  readonly value: unknown;
  readonly ttl?: number | undefined;
}

/** What Keyv reads from an adapter's `opts`. */
export interface KeyvTitanOpts {
  /** The comma-separated endpoints, or "" if the adapter was given an existing client. */
  url: string;
  dialect: string;
  [name: string]: unknown;
}

const MAX_LEGACY_READS = 256;
/** Markers get an explicit TTL of ten years, so that a keyspace's default TTL does not expire them. */
const MARKER_TTL_MS = 10 * 365 * 86_400_000;

export type AnyClient = Pick<Api<never>, "withValues">;

/** The options for a client that the adapter makes itself. */
export type KeyvTitanOptions = Omit<ClientOptions, "keys" | "values">;

/**
 * Keeps Keyv's entries in Titan, where they expire by the cluster's clock.
 *
 * Keys are stored with their namespace prefix, and values must be strings. Use one adapter per Keyv
 * instance, since Keyv writes its namespace into the adapter; adapters may share a client.
 */
export class KeyvTitan extends EventEmitter {
  /** The underlying client, for what Keyv lacks, such as compare-and-set and counters. */
  readonly client: Api;
  /**
   * Keyv 5 offers `iterator()` only if `opts.dialect` is on its fixed list, so the adapter reports
   * "etcd", the most similar store on that list.
   */
  readonly opts: KeyvTitanOpts;
  /** Keyv 5 sets this. It limits what {@link KeyvTitan.clear} removes. */
  declare namespace?: string;
  /**
   * With `useKeyPrefix: false`, release 0.0.2 stored keys without their namespace. Whether such
   * keys are read, and removed by a write. @default false
   */
  declare legacyKeys?: boolean | undefined;
  /**
   * States that the keyspace holds nothing but this adapter's entries, so that `clear()` and
   * `iterator()` may cover all keys if Keyv has no namespace. @default false
   */
  declare ownsAllKeys?: boolean | undefined;
  private readonly namespaces = new KeyvNamespaces(this);
  private readonly ownsClient: boolean;
  private storedMarker: string | undefined;
  private readonly readBytes = (key: Uint8Array): Promise<Uint8Array | undefined> =>
    this.client.view({ values: "bytes" }).get(key);

  /**
   * @param client a client, which the caller closes, or the options for one that `disconnect`
   *   closes
   * @throws TypeError, RangeError for a wrong option
   */
  constructor(client: AnyClient | KeyvTitanOptions = {}) {
    super();
    if (typeof client !== "object" || client === null) {
      throw new TypeError(
        'expected a client or client options, such as { endpoints: ["host:7420"] }',
      );
    }
    this.ownsClient = !isClient(client);
    this.client = isClient(client)
      ? client.withValues("string")
      : new TitanClient({ ...client, keys: "string", values: "string" });
    const endpoints = isClient(client) ? [] : (client.endpoints ?? []);
    this.opts = { url: endpoints.join(","), dialect: "etcd" };
  }

  /**
   * Reads a value. A failure is also emitted as `"error"`, since Keyv 5 would treat it as a missing
   * key.
   */
  async get(key: string): Promise<string | undefined> {
    try {
      return await this.read(key);
    } catch (error) {
      this.namespaces.report(error);
      throw error;
    }
  }

  /** Reads each key separately, since no write of Keyv is atomic across keys. */
  async getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    keys = mapList(keys, "keys", (key) => key);
    const stored = keys.map((key) => this.namespaces.storedKey(key));
    // Read the legacy entries first. A concurrent write adds the prefixed entry before it removes the
    // legacy one, so reading in this order finds at least one of them.
    const legacy = await this.readLegacy(keys);
    const values = await this.client.getMany(stored, { consistent: false });
    return keys.map((key, at) => values[at] ?? legacy.get(key));
  }

  /**
   * @param ttl in milliseconds, rounded up; zero or less removes the key. @default no expiry
   * @throws TypeError if `value` is not a string; ClientError
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const entry = toPut(this.namespaces.storedKey(key), value, ttl);
    if (entry === undefined) await this.delete(key);
    else if (this.namespaces.mayBeLegacy(key) || this.newMarker([entry]))
      await this.setMany([{ key, value, ttl }]);
    else await this.client.put(entry.key, entry.value, { ttlMs: entry.ttlMs });
    return true;
  }

  /** Writes the entries, which may be on different shards, not atomically. A key's last entry wins. */
  async setMany(entries: readonly KeyvTitanEntry[]): Promise<boolean[]> {
    entries = mapList(entries, "entries", (entry) => {
      checkEntry(entry);
      return { key: entry.key, value: entry.value, ttl: entry.ttl };
    });
    const latest = new Map(entries.map((entry) => [entry.key, entry]));
    const puts: (PutEntry<string> & { key: string })[] = [];
    const expired: string[] = [];
    for (const entry of latest.values()) {
      const key = this.namespaces.storedKey(entry.key);
      const put = toPut(key, entry.value, entry.ttl);
      if (put === undefined) expired.push(key);
      else puts.push(put);
    }
    const marker = this.newMarker(puts);
    await this.client.putMany(marker ? [{ ...marker, ttlMs: MARKER_TTL_MS }, ...puts] : puts);
    if (marker) this.storedMarker = marker.key;
    try {
      await this.remove(expired, [...latest.keys()]);
    } catch (error) {
      throw puts.length > 0 ? partlyDone(error) : error;
    }
    return entries.map(() => true);
  }

  /** @returns whether the key existed */
  async delete(key: string): Promise<boolean> {
    if (this.namespaces.mayBeLegacy(key))
      return (await this.remove([this.namespaces.storedKey(key)], [key])).includes(true);
    return this.client.delete(this.namespaces.storedKey(key));
  }

  /** @returns whether each key existed; for Keyv 5, whether any did */
  async deleteMany<Result extends boolean | boolean[]>(keys: readonly string[]): Promise<Result> {
    keys = mapList(keys, "keys", (key) => key);
    const stored = keys.map((key) => this.namespaces.storedKey(key));
    return this.namespaces.deletionResult(await this.remove(stored, keys)) as Result;
  }

  async has(key: string): Promise<boolean> {
    return (await this.read(key)) !== undefined;
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined);
  }

  /**
   * Removes the keys that a scan finds in the namespace, or all keys if there is none. It
   * leaves out collections and queues.
   * @throws TypeError if Keyv instances with different namespaces share this adapter, or without a
   *   namespace unless {@link KeyvTitan.ownsAllKeys}
   */
  async clear(): Promise<void> {
    const scope = this.namespaces.scope();
    this.namespaces.assertOwns(scope, false);
    const keys = this.client.view({ keys: "bytes" }).keys({ prefix: scope.prefix });
    const ranges: { gte: Uint8Array; lte: Uint8Array }[] = [];
    let range: (typeof ranges)[number] | undefined;
    for await (const [name, key] of scope.name(keys, (one) => one, this.readBytes)) {
      if (name === undefined) range = undefined;
      else if (range === undefined) ranges.push((range = { gte: key, lte: key }));
      else range.lte = key;
    }
    const existed = await this.remove([], this.namespaces.knownLegacyKeys());
    await clearRanges(this.client, ranges).catch((error: unknown) => {
      throw existed.includes(true) ? partlyDone(error) : error;
    });
  }

  /**
   * Yields the entries of a namespace, by default the adapter's, in the byte order of their keys.
   * The known legacy entries of the namespace follow at the end.
   * @throws TypeError where {@link KeyvTitan.clear} does
   */
  async *iterator(namespace?: string): AsyncGenerator<[string, string], void, undefined> {
    const scope = this.namespaces.scope(namespace);
    this.namespaces.assertOwns(scope, false);
    const legacy = new Set(this.namespaces.knownLegacyKeys());
    const entries = this.client.view({ keys: "string" }).entries({ prefix: scope.prefix });
    for await (const [key, entry] of scope.name(entries, (one) => one.key, this.readBytes)) {
      if (key === undefined) continue;
      legacy.delete(key);
      yield [key, entry.value];
    }
    for (const key of legacy) {
      const value = await this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  /** Closes the client when it is the adapter's own. Idempotent. */
  async disconnect(): Promise<void> {
    if (this.ownsClient) await this.client.close();
  }

  private newMarker(puts: readonly { readonly key: string }[]) {
    const marker = this.namespaces.markerFor(puts);
    return marker?.key === this.storedMarker ? undefined : marker;
  }

  private async read(key: string): Promise<string | undefined> {
    if (this.namespaces.mayBeLegacy(key)) return (await this.getMany([key]))[0];
    return this.client.get(this.namespaces.storedKey(key));
  }

  /**
   * Deletes the legacy entries of `keys`, which only Keyv 5 has, and the `stored` keys.
   * @returns whether each of those existed
   */
  private async remove(stored: readonly string[], keys: readonly string[]): Promise<boolean[]> {
    const all = [...(await this.readLegacy(keys)).keys(), ...stored];
    const deleted = new Set<string>();
    await deleteEach(all, async (key) => {
      const existed = await this.client.delete(key);
      if (existed) deleted.add(key);
      return existed;
    });
    // A key that is listed twice existed only the first time.
    return all.map((key) => deleted.delete(key));
  }

  private async readLegacy(keys: readonly string[]): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    const read = async (key: string): Promise<void> => {
      const value = this.namespaces.acceptLegacy(key, await getIfReadable(this.client, key));
      if (value !== undefined) found.set(key, value);
    };
    const candidates = keys.filter((key) => this.namespaces.mayBeLegacy(key));
    while (candidates.length > 0) await Promise.all(candidates.splice(-MAX_LEGACY_READS).map(read));
    return found;
  }
}

/** Tests for a method, because `instanceof` fails if the package is installed or loaded twice. */
function isClient(candidate: AnyClient | KeyvTitanOptions): candidate is AnyClient {
  return "withValues" in candidate;
}

async function getIfReadable(client: Api, key: string): Promise<string | undefined> {
  try {
    return await client.get(key);
  } catch (error) {
    const code = isClientError(error) ? error.code : undefined;
    if (code === "CLIENT_DECODE_FAILED" || code === "CLIENT_PERMISSION_DENIED") return undefined;
    throw error;
  }
}
