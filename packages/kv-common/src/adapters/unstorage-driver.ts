/** The drivers for unstorage 1. They fit its `Driver` interface by shape, without importing it. */
import { isUtf8 } from "node:buffer";
import { isAnyArrayBuffer } from "node:util/types";
import {
  checkOptions,
  escapeControls,
  guardListener,
  reasonOf,
  unsupportedOptionCheck,
} from "@titan/platform";
import { continuingScan } from "../api/continuing-scan.js";
import { classifyError } from "../api/errors.js";
import type { KeyValueStore } from "../api/key-value-store.js";
import type { DeleteRangeOptions, Key } from "../api/requests.js";
import type { KeyWatchEvent } from "../api/watch.js";
import { mapList } from "../calls/map-list.js";
import { utf8ToBytes } from "../values/values.js";
import { Clears } from "./clears.js";
import { ManagedKeys } from "./managed-keys.js";
import { WatchedKeys } from "./watched-keys.js";

export interface CallSettings {
  /** Seconds that the value lives; 0 is no expiry, as with unstorage's other drivers. */
  readonly ttl?: number | undefined;
}

export interface Item<Value> {
  readonly key: string;
  readonly value: Value;
  readonly options?: CallSettings | undefined;
}

export type AnyStore = Pick<KeyValueStore<unknown, Key, never>, "view">;

export interface DriverOptions {
  /** A prefix for each key, followed by a colon. @default none */
  readonly base?: string | undefined;
  /**
   * States that the store or keyspace holds nothing but this driver's items, so that `clear`,
   * `getKeys` and `watch` may cover all keys if there is no `base`.
   * @default only in a directory that this driver alone uses, without `shared`
   */
  readonly ownsAllKeys?: boolean | undefined;
  /** Seconds that a value lives unless its call says otherwise. @default it does not expire */
  readonly ttl?: number | undefined;
}

export interface DriverMethods {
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
  /** Stops the watches, and closes the client or store if the driver opened it. */
  dispose(): Promise<void>;
  /** Runs until it is stopped or the client or store closes. A lasting failure is a process warning. */
  watch(callback: WatchCallback): Promise<() => void>;
}

export type WatchCallback = (event: "update" | "remove", key: string) => unknown;

const WARNING = "TitanUnstorageWarning";

const assertNoneIgnored = unsupportedOptionCheck(
  "setItem()",
  { ttl: "use ttl, in seconds", encryption: "set encryption on the store" },
  "ttl",
);

/**
 * Builds the driver's methods on top of a store. The returned `dispose` leaves the store open.
 * @param partlyDone converts the error of a `clear` that may already have deleted keys
 * @param hasStoreToItself whether the driver has opened the store, and shares it with nothing
 */
export function driverMethods(
  text: KeyValueStore<string>,
  options: DriverOptions,
  partlyDone: (error: unknown) => unknown,
  hasStoreToItself: () => boolean = () => false,
): DriverMethods {
  const owned = (below: string): string => ownedPrefix(options, below, hasStoreToItself());
  const bytes = text.view({ values: "bytes" });
  const prefix = prefixOf(options);
  const stringKeys = text.view({ keys: "string" });
  const watches = new Set<AbortController>();
  const clears = new Clears();
  return {
    hasItem: async (key) => (await bytes.get(prefix + key)) !== undefined,
    getItem: async (key) => (await text.get(prefix + key)) ?? null,
    getItemRaw: async (key) => (await bytes.get(prefix + key)) ?? null,
    async getItems(items) {
      const keys = mapList(items, "items", ({ key }) => key);
      const values = await text.getMany(
        keys.map((key) => prefix + key),
        { consistent: false },
      );
      return keys.map((key, at) => ({ key, value: values[at] ?? null }));
    },
    async setItem(key, value, settings) {
      const ttlMs = ttlMsOf(options, settings);
      if (clears.pending) await clears.pending;
      await text.put(prefix + key, value, { ttlMs });
    },
    async setItems(items, settings) {
      const latest = new Map(mapList(items, "items", (item) => [item.key, { ...item }] as const));
      const entries = Array.from(latest.values(), ({ key, value, options: own }) => {
        return { key: prefix + key, value, ttlMs: ttlMsOf(options, own, settings) };
      });
      if (clears.pending) await clears.pending;
      await text.putMany(entries);
    },
    async setItemRaw(key, value, settings) {
      const [raw, ttlMs] = [toBytes(value), ttlMsOf(options, settings)];
      // The caller may reuse its buffer while the write waits.
      const stored = clears.pending ? Uint8Array.from(raw) : raw;
      if (clears.pending) await clears.pending;
      await bytes.put(prefix + key, stored, { ttlMs });
    },
    async removeItem(key) {
      if (clears.pending) await clears.pending;
      await text.delete(prefix + key);
    },
    async getMeta(key) {
      const entry = await bytes.getEntry(prefix + key);
      if (entry === undefined) return null;
      return entry.ttlMs === undefined ? {} : { ttl: Math.ceil(entry.ttlMs / 1_000) };
    },
    async getKeys(below = "") {
      return listKeys(text, owned(below), prefix);
    },
    async clear(below = "") {
      const range = { prefix: owned(below) };
      await clears.run(() => clearRange(text, range, partlyDone));
    },
    async dispose() {
      for (const stop of watches) stop.abort();
      while (clears.pending) await clears.pending;
    },
    watch: async (callback) =>
      watchKeys(stringKeys, owned(""), managedKeysOf(text), callback, watches),
  };
}

function managedKeysOf(store: KeyValueStore<string>): ManagedKeys {
  const bytes = store.view({ values: "bytes" });
  return new ManagedKeys((key) => bytes.get(key));
}

/** The keys of a prefix, except those of collections and queues, without the driver's `base`. */
async function listKeys(
  store: KeyValueStore<string>,
  prefix: string,
  base: string,
): Promise<string[]> {
  const keys: string[] = [];
  const [managed, stringKeys] = [managedKeysOf(store), store.view({ keys: "string" })];
  for await (const key of continuingScan<string>((gt) => stringKeys.keys({ prefix, gt }))) {
    if (!(await managed.has(key))) keys.push(key.slice(base.length));
  }
  return keys;
}

/** Deletes the keys of a prefix, except those of collections and queues. */
async function clearRange(
  store: KeyValueStore<string>,
  range: { readonly prefix: string },
  partlyDone: (error: unknown) => unknown,
): Promise<void> {
  const managed = managedKeysOf(store);
  const byteKeys = store.view({ keys: "bytes" });
  const stored = continuingScan<Uint8Array>((gt) => byteKeys.keys({ ...range, gt }));
  for await (const key of stored) await managed.has(key);
  for (const [at, gap] of managed.gaps().entries()) {
    try {
      await store.deleteRange(withOvertaking({ ...range, ...gap }));
    } catch (error) {
      throw at > 0 ? partlyDone(error) : error;
    }
  }
}

/** An item's own TTL goes before the call's, and that before the driver's. */
function ttlMsOf(
  options: DriverOptions,
  own?: CallSettings,
  common?: CallSettings,
): number | undefined {
  const [ownTtl, commonTtl] = [ttlOf(own), ttlOf(common)];
  const ttlMs = (ownTtl ?? commonTtl ?? options.ttl ?? 0) * 1_000;
  return ttlMs === 0 || ttlMs === Number.POSITIVE_INFINITY ? undefined : Math.ceil(ttlMs);
}

/** @throws TypeError for settings whose expiry or encryption would be ignored */
function ttlOf(settings: CallSettings | undefined): number | undefined {
  if (typeof (settings ?? {}) !== "object")
    throw new TypeError("the options of setItem() must be an object, such as { ttl }");
  assertNoneIgnored(settings);
  return settings?.ttl;
}

/**
 * Lets other writes overtake the deletion, so that refilling a cache during `clear()` does not
 * delay the store's other writes. The option is not enumerable, because clients
 * would refuse it as unknown.
 */
function withOvertaking(range: DeleteRangeOptions): DeleteRangeOptions {
  return Object.defineProperty(range, "allowOvertaking", { value: true });
}

/**
 * The prefix of the driver's keys that begin with `below`.
 * @throws TypeError if that is all keys, and they may not all be the driver's
 */
function ownedPrefix(options: DriverOptions, below: string, hasStoreToItself: boolean): string {
  const prefix = prefixOf(options) + below;
  if (prefix !== "" || hasStoreToItself || options.ownsAllKeys === true) return prefix;
  throw new TypeError(
    "without a base, clear(), getKeys() and watch() would cover keys that may not be the driver's; " +
      "give it a base, or ownsAllKeys: true if the store or keyspace holds nothing else",
  );
}

function prefixOf({ base = "" }: DriverOptions): string {
  return base === "" || base.endsWith(":") ? base : `${base}:`;
}

/**
 * Nitro passes on its own setting `driver`, so that one is allowed.
 * @throws TypeError for any other option that `known` lacks, or a wrong `ownsAllKeys`
 */
export function checkDriverOptions(options: DriverOptions, known: object, call: string): void {
  checkOptions({ ...options, driver: undefined }, known, call);
  if (typeof (options.ownsAllKeys ?? false) !== "boolean")
    throw new TypeError("ownsAllKeys must be true or false");
}

function toBytes(value: unknown): Uint8Array {
  if (typeof value === "string") return utf8ToBytes(value);
  if (isAnyArrayBuffer(value)) return new Uint8Array(value);
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw new TypeError("a raw value must be a string, an ArrayBuffer or a view of one");
}

/** Resolves once the watch has begun, with a function that stops it. */
async function watchKeys(
  client: KeyValueStore<string>,
  prefix: string,
  managed: ManagedKeys,
  callback: WatchCallback,
  watches: Set<AbortController>,
) {
  const stop = new AbortController();
  const { signal } = stop;
  const notify = guardListener("an unstorage watch callback", callback);
  // A key that is not UTF-8 cannot be one of unstorage's.
  const onError = (): void => {};
  const begin = (initial: boolean) =>
    client.watch({
      prefix,
      initial,
      keysOnly: true,
      signal,
      onError,
      giveUpAfterMs: Number.POSITIVE_INFINITY,
    });
  // A failed lookup must not end the watch, and a needless event does less harm than a missed one.
  const isManaged = (key: string): Promise<boolean> => managed.has(key).catch(() => false);
  const known = new WatchedKeys();
  const emit = (type: "update" | "remove", key: string): void => {
    if (type === "update") known.add(key);
    else known.delete(key);
    if (!signal.aborted) notify(type, key.slice(prefix.length));
  };
  const report = async (event: KeyWatchEvent): Promise<void> => {
    if (event.type === "progress") for (const key of known.endListing()) emit("remove", key);
    else if (!(await isManaged(event.key)))
      emit(event.type === "put" ? "update" : "remove", event.key);
  };
  const first = begin(false);
  watches.add(stop);
  try {
    for (let isBegun = false; !isBegun;) {
      const { value } = await first.next();
      isBegun = value === undefined || value.type === "progress";
      if (value !== undefined) await report(value);
    }
    await noteStoredKeys(client, prefix, isManaged, known);
  } catch (error) {
    stop.abort();
    watches.delete(stop);
    throw error;
  }
  const follow = async (): Promise<void> => {
    for (let watch = first; ; watch = begin(true)) {
      try {
        for await (const event of watch) await report(event);
        return;
      } catch (error) {
        const { kind } = classifyError(error);
        if (signal.aborted || kind === "closed") return;
        if (kind === "compacted") {
          known.beginListing();
          continue;
        }
        process.emitWarning(
          `an unstorage watch has ended: ${escapeControls(reasonOf(error))}`,
          WARNING,
        );
        return;
      }
    }
  };
  void follow().finally(() => watches.delete(stop));
  return () => stop.abort();
}

async function noteStoredKeys(
  store: KeyValueStore<string>,
  prefix: string,
  isManaged: (key: string) => Promise<boolean>,
  known: WatchedKeys,
): Promise<void> {
  const byteKeys = store.view({ keys: "bytes" });
  for await (const bytes of continuingScan<Uint8Array>((gt) => byteKeys.keys({ prefix, gt }))) {
    const key = Buffer.from(bytes).toString();
    if (isUtf8(bytes) && !(await isManaged(key))) known.add(key);
  }
}
