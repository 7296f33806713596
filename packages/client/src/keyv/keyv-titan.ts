/** An adapter for Keyv 5, which Keyv 6 takes too. It imports neither, so that it fits both. */
import { EventEmitter } from "node:events";
import type { TitanClient as Api, PutEntry } from "../api.js";
import { deleteEach, keysOf } from "../many.js";
import type { ClientOptions } from "../options.js";
import { TitanClient } from "../titan-client.js";

export interface KeyvTitanEntry {
  readonly key: string;
  readonly value: unknown;
  readonly ttl?: number | undefined;
}

/** What Keyv reads from an adapter's `opts`. */
export interface KeyvTitanOpts {
  /** The endpoints, with commas between; "" for a client that was given. */
  url: string;
  dialect: string;
  [name: string]: unknown;
}

type AnyClient = Pick<Api<never>, "withValues">;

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
  /** Keyv 5 offers `iterator()` only for dialects of a fixed list. This one is the nearest. */
  readonly opts: KeyvTitanOpts;
  /** Keyv 5 sets this. It limits what {@link KeyvTitan.clear} removes. */
  declare namespace?: string | undefined;
  private readonly ownsClient: boolean;

  /**
   * @param client a client, which its owner closes, or the options for one that `disconnect` closes
   * @throws TypeError, RangeError for a wrong option
   */
  constructor(client: AnyClient | KeyvTitanOptions = {}) {
    super();
    this.ownsClient = !isClient(client);
    this.client = isClient(client)
      ? client.withValues("string")
      : new TitanClient({ ...client, keys: "string", values: "string" });
    const endpoints = isClient(client) ? [] : (client.endpoints ?? []);
    this.opts = { url: endpoints.join(","), dialect: "etcd" };
  }

  /** A failure is also emitted as `"error"`, since Keyv 5 takes it for a missing key. */
  async get(key: string): Promise<string | undefined> {
    try {
      return await this.client.get(key);
    } catch (error) {
      if (this.listenerCount("error") > 0) this.emit("error", error);
      throw error;
    }
  }

  /** Reads each key separately, so the values are not of one moment. */
  getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.client.getMany(keys);
  }

  /**
   * @param ttl in milliseconds, rounded up; zero or less removes the key. @default no expiry
   * @throws TypeError if `value` is not a string; ClientError
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const entry = toEntry({ key, value, ttl });
    if (entry === undefined) await this.client.delete(key);
    else await this.client.put(key, entry.value, { ttlMs: entry.ttlMs });
    return true;
  }

  /** Sets each entry separately, so they may be many and on any shards. */
  async setMany(entries: readonly KeyvTitanEntry[]): Promise<boolean[]> {
    const puts: PutEntry<string>[] = [];
    const gone: string[] = [];
    for (const entry of entries) {
      const put = toEntry(entry);
      if (put === undefined) gone.push(entry.key);
      else puts.push(put);
    }
    await Promise.all([this.client.putMany(puts), this.deleteMany(gone)]);
    return entries.map(() => true);
  }

  /** @returns whether the key was there */
  delete(key: string): Promise<boolean> {
    return this.client.delete(key);
  }

  /** @returns whether any of the keys was there */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    return deleteEach(keys, (key) => this.client.delete(key));
  }

  async has(key: string): Promise<boolean> {
    return (await this.client.get(key)) !== undefined;
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return (await this.client.getMany(keys)).map((value) => value !== undefined);
  }

  /** Removes the keys that a scan finds in the namespace, or all keys if there is none. */
  async clear(): Promise<void> {
    const entries = this.client.scan({ prefix: prefixOf(this.namespace), keysOnly: true });
    await deleteEach(keysOf(entries), (key) => this.client.delete(key));
  }

  /** Yields the stored keys of a namespace, or all keys, with their values in byte order. */
  async *iterator(namespace?: string): AsyncGenerator<[string, string], void, undefined> {
    for await (const { key, value } of this.client.scan({ prefix: prefixOf(namespace) })) {
      yield [key, value];
    }
  }

  /** Closes the client when it is the adapter's own. Idempotent. */
  async disconnect(): Promise<void> {
    if (this.ownsClient) await this.client.close();
  }
}

/** This goes by shape, since the package may be installed or loaded twice. */
function isClient(candidate: AnyClient | KeyvTitanOptions): candidate is AnyClient {
  return "withValues" in candidate;
}

/** Keyv 5 joins namespace and key by one colon, Keyv 6 by two. */
function prefixOf(namespace: string | undefined): string | undefined {
  return namespace === undefined || namespace === "" ? undefined : `${namespace}:`;
}

/** @returns undefined for an entry that has expired already */
function toEntry({ key, value, ttl }: KeyvTitanEntry): PutEntry<string> | undefined {
  if (typeof value !== "string") {
    throw new TypeError(
      `the adapter stores strings, not ${typeof value}; give Keyv a serializer that makes them`,
    );
  }
  if (ttl === undefined || ttl === null || ttl === Number.POSITIVE_INFINITY) return { key, value };
  if (typeof ttl !== "number" || Number.isNaN(ttl)) {
    throw new TypeError(`ttl must be a number of milliseconds: ${String(ttl)}`);
  }
  return ttl <= 0 ? undefined : { key, value, ttlMs: Math.ceil(ttl) };
}
