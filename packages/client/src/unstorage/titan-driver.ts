/** A driver for unstorage 1. It fits the `Driver` interface by shape, without importing it. */
import { isError } from "@titan/platform";
import type { TitanClient as Api } from "../api.js";
import { isClientError } from "../errors.js";
import { deleteEach, keysOf } from "../many.js";
import type { ClientOptions } from "../options.js";
import { TitanClient } from "../titan-client.js";
import type { KeyWatchEvent } from "../watch/watch.js";

interface CallSettings {
  /** Seconds that the value lives, as with unstorage's other drivers. */
  readonly ttl?: number | undefined;
}

interface Item<Value> {
  readonly key: string;
  readonly value: Value;
  readonly options?: CallSettings | undefined;
}

export interface TitanDriverOptions {
  /** A client, which its owner closes, or the options for one. @default the default endpoint */
  readonly client?:
    | Pick<Api<never>, "withValues">
    | Omit<ClientOptions, "keys" | "values">
    | undefined;
  /** A prefix for each key, followed by a colon. @default none */
  readonly base?: string | undefined;
  /** Seconds that a value lives unless its call says otherwise. @default it does not expire */
  readonly ttl?: number | undefined;
}

export interface TitanDriver {
  readonly name: "titan";
  readonly options: TitanDriverOptions;
  readonly flags: { readonly ttl: true };
  /** Returns the client, for what unstorage lacks, such as compare-and-set and counters. */
  getInstance(): Api;
  hasItem(key: string): Promise<boolean>;
  getItem(key: string): Promise<string | null>;
  getItems(
    items: readonly { readonly key: string }[],
  ): Promise<{ key: string; value: string | null }[]>;
  getItemRaw(key: string): Promise<Uint8Array | null>;
  setItem(key: string, value: string, settings?: CallSettings): Promise<void>;
  setItems(items: readonly Item<string>[], settings?: CallSettings): Promise<void>;
  setItemRaw(key: string, value: Uint8Array | string, settings?: CallSettings): Promise<void>;
  removeItem(key: string): Promise<void>;
  /** The result's `ttl` is the seconds left to live. */
  getMeta(key: string): Promise<{ readonly ttl?: number } | null>;
  getKeys(base?: string): Promise<string[]>;
  clear(base?: string): Promise<void>;
  /** Closes the client when it is the driver's own. */
  dispose(): Promise<void>;
  /** Runs until it is stopped or the client closes. A lasting failure is a process warning. */
  watch(callback: WatchCallback): Promise<() => void>;
}

type WatchCallback = (event: "update" | "remove", key: string) => unknown;

/**
 * Makes the driver for `createStorage({ driver: titanDriver({ base: "app" }) })`.
 * @throws TypeError, RangeError for a wrong option
 */
export function titanDriver(options: TitanDriverOptions = {}): TitanDriver {
  const { client = {}, base = "" } = options;
  const text: Api =
    "withValues" in client
      ? client.withValues("string")
      : new TitanClient({ ...client, keys: "string", values: "string" });
  const bytes = text.withValues("bytes");
  const prefix = base === "" || base.endsWith(":") ? base : `${base}:`;
  const keysBelow = (below: string) =>
    keysOf(text.scan({ prefix: prefix + below, keysOnly: true }));
  const ttlMsOf = (settings: CallSettings | undefined): number | undefined => {
    const seconds = settings?.ttl ?? options.ttl;
    return seconds === undefined ? undefined : Math.ceil(seconds * 1_000);
  };
  return {
    name: "titan",
    options,
    flags: { ttl: true },
    getInstance: () => text,
    hasItem: async (key) => (await bytes.get(prefix + key)) !== undefined,
    getItem: async (key) => (await text.get(prefix + key)) ?? null,
    getItemRaw: async (key) => (await bytes.get(prefix + key)) ?? null,
    async getItems(items) {
      const values = await text.getMany(items.map(({ key }) => prefix + key));
      return items.map(({ key }, at) => ({ key, value: values[at] ?? null }));
    },
    async setItem(key, value, settings) {
      await text.put(prefix + key, value, { ttlMs: ttlMsOf(settings) });
    },
    async setItems(items, settings) {
      const entries = items.map(({ key, value, options: own }) => {
        return { key: prefix + key, value, ttlMs: ttlMsOf({ ...settings, ...own }) };
      });
      await text.putMany(entries);
    },
    async setItemRaw(key, value, settings) {
      const raw = typeof value === "string" ? Buffer.from(value) : value;
      await bytes.put(prefix + key, raw, { ttlMs: ttlMsOf(settings) });
    },
    async removeItem(key) {
      await text.delete(prefix + key);
    },
    async getMeta(key) {
      const entry = await bytes.getEntry(prefix + key);
      if (entry === undefined) return null;
      return entry.ttlMs === undefined ? {} : { ttl: Math.ceil(entry.ttlMs / 1_000) };
    },
    async getKeys(below = "") {
      const keys: string[] = [];
      for await (const key of keysBelow(below)) keys.push(key.slice(prefix.length));
      return keys;
    },
    async clear(below = "") {
      await deleteEach(keysBelow(below), (key) => text.delete(key));
    },
    async dispose() {
      if (!("withValues" in client)) await text.close();
    },
    watch: (callback) => watchKeys(text, prefix, callback),
  };
}

/** Resolves once the watch has begun, with a function that stops it. */
async function watchKeys(client: Api, prefix: string, callback: WatchCallback) {
  const stop = new AbortController();
  const { signal } = stop;
  const begin = () =>
    client.watch({ prefix, keysOnly: true, signal, giveUpAfterMs: Number.POSITIVE_INFINITY });
  const report = (event: KeyWatchEvent): void => {
    if (event.type === "progress") return;
    callback(event.type === "put" ? "update" : "remove", event.key.slice(prefix.length));
  };
  const first = begin();
  for (let isBegun = false; !isBegun; ) {
    const { value } = await first.next();
    isBegun = value === undefined || value.type === "progress";
    if (value !== undefined) report(value);
  }
  const follow = async (): Promise<void> => {
    for (let watch = first; ; watch = begin()) {
      try {
        for await (const event of watch) report(event);
        return;
      } catch (error) {
        const code = isClientError(error) ? error.code : undefined;
        if (signal.aborted || code === "CLIENT_CLOSED") return;
        // unstorage has no way to report missed changes, so the watch begins again from now.
        if (code === "CLIENT_COMPACTED") continue;
        process.emitWarning(isError(error) ? error : String(error));
        return;
      }
    }
  };
  void follow();
  return () => stop.abort();
}
