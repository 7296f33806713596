/**
 * Namespaces and entry checks for both Keyv adapters.
 *
 * Keyv 5 assigns `adapter.namespace` and prefixes each key, unless `useKeyPrefix` is false. Keyv 6
 * prefixes keys only if the adapter has no `namespace` property, so adapters must not define one.
 *
 * A namespace such as `app:users` is *nested* in `app`: its keys have the prefix of `app`, but
 * `clear()` and `iterator()` of `app` must leave them out. A *legacy key* is one that an earlier
 * release stored without any namespace, for a Keyv with `useKeyPrefix: false`.
 */

import type { EventEmitter } from "node:events";
import { escapeControls, unsupportedOptionCheck } from "@titan/platform";
import { ManagedKeys, type ReadBytes } from "./managed-keys.js";

/**
 * Joins the namespace and a key that Keyv did not prefix, as in `users:~keyv~:7`. Iteration
 * recognizes this mark, and gives Keyv the original key `7`.
 */
const MARK = ":~keyv~:";
/**
 * A namespace with a colon stores this key, which sorts before its other keys. It tells other
 * processes that those keys do not belong to an enclosing namespace.
 */
const MARKER_KEY = ":\0~keyv~";
/** The marker's value. If an earlier release iterates over it, Keyv sees an expired entry. */
const MARKER_VALUE = '{"value":null,"expires":1}';
/** What Keyv 5 assigns if the program names no namespace. */
const DEFAULT_NAMESPACE = "keyv";
const MAX_SHARED_NAMESPACES = 10_000;
const MAX_LEGACY_KEYS = 10_000;

const SHARED =
  "Keyv instances with different namespaces share one adapter, which cannot tell them apart; " +
  "give each its own adapter (adapters can share a client, store or directory)";
const UNSCOPED =
  "with useKeyPrefix: false and the default namespace, Keyv's keys cannot be told from others; " +
  "set adapter.ownsAllKeys = true if the store or keyspace holds nothing else, or give Keyv a " +
  "namespace and set adapter.legacyKeys = true to keep reading the stored entries";
const UNOWNED =
  "without a namespace, clear() and iterator() would cover keys that may not be Keyv's; give Keyv " +
  "a namespace, or set adapter.ownsAllKeys = true if the store or keyspace holds nothing else";
const NESTED = "clear() and iterator() leave out the keys of the nested Keyv namespace ";

/** The namespaces of all adapters in this process, also of those that have stored no marker. */
const knownNamespaces = new Set<string>();

interface Adapter extends EventEmitter {
  readonly namespace?: string | undefined;
  readonly legacyKeys?: boolean | undefined;
  readonly ownsAllKeys?: boolean | undefined;
}

export class KeyvNamespaces {
  readonly #adapter: Adapter;
  /**
   * The namespaces of the Keyv instances that share this adapter, where "" stands for none. The set
   * stays empty as long as they all have the same namespace.
   */
  readonly #shared = new Set<string>();
  readonly #warnings = new Set<string>();
  readonly #legacyKeys = new Set<string>();
  #beforeAttach: string | undefined;

  constructor(adapter: Adapter) {
    this.#adapter = adapter;
    // Detect a second Keyv on this adapter: a new Keyv adds an error listener just before it
    // assigns its namespace, whereas renaming the namespace adds none.
    adapter.on("newListener", (event) => {
      if (event !== "error") return;
      const isAttached = adapter.listenerCount("error") > 0 && this.#isKeyv5;
      if (isAttached) this.#beforeAttach = this.#current();
      void Promise.resolve().then(() => this.#current());
    });
  }

  /**
   * The key under which one of Keyv's keys is stored.
   * @throws TypeError if the key could belong to several namespaces
   */
  storedKey(key: string): string {
    const namespace = this.#current();
    if (namespace === "" || key.startsWith(`${namespace}:`)) return key;
    if (this.#shared.size > 0) {
      for (const other of this.#shared) if (other === "" || key.startsWith(`${other}:`)) return key;
      throw new TypeError(SHARED);
    }
    if (namespace !== DEFAULT_NAMESPACE) return namespace + MARK + key;
    if (this.#adapter.ownsAllKeys === true) return key;
    this.warn(UNSCOPED);
    throw new TypeError(UNSCOPED);
  }

  /** The namespace's marker entry (see `MARKER_KEY`), if it has to be stored with these keys. */
  markerFor(
    stored: readonly { readonly key: string }[],
  ): { key: string; value: string } | undefined {
    const namespace = this.#current();
    if (!namespace.includes(":") || stored.every(({ key }) => key.includes(MARK))) return undefined;
    return { key: namespace + MARKER_KEY, value: MARKER_VALUE };
  }

  /** Whether `key` is also looked up as it is, outside the namespace. */
  mayBeLegacy(key: string): boolean {
    if (this.#adapter.legacyKeys !== true || this.storedKey(key) === key) return false;
    return key !== "" && !key.includes(MARK);
  }

  /**
   * Notes the value that was read under a legacy key, and returns it. A write must remove that key,
   * or its value would reappear when the new entry expires.
   */
  acceptLegacy(key: string, value: string | undefined): string | undefined {
    this.#legacyKeys.delete(key);
    if (value === undefined) return undefined;
    if (this.#legacyKeys.size < MAX_LEGACY_KEYS) this.#legacyKeys.add(key);
    return value;
  }

  /**
   * Returns the legacy keys that this adapter has read. A scan cannot find the others,
   * because nothing distinguishes them from the entries of other Keyv instances.
   */
  knownLegacyKeys(): string[] {
    if (this.#shared.size > 0) return [];
    return [...this.#legacyKeys].filter((key) => this.mayBeLegacy(key));
  }

  /**
   * The entries that `clear()` and `iterator()` cover.
   * @param namespace Keyv 6 passes its own to `iterator()`. @default the adapter's
   * @throws TypeError if they cannot be determined
   */
  scope(namespace?: string): Scope {
    const current = this.#current();
    if (this.#shared.size > 0) throw new TypeError(SHARED);
    const named = namespace ?? current;
    // In the default namespace, an adapter that owns all keys may have stored some without a prefix.
    const coversAll = named === DEFAULT_NAMESPACE && this.#adapter.ownsAllKeys === true;
    return new Scope(coversAll ? "" : named, this);
  }

  /**
   * @param hasStoreToItself whether the adapter has opened the store, and shares it with nothing
   * @throws TypeError if the scope covers all keys, and they may not all be the adapter's
   */
  assertOwns({ prefix }: Scope, hasStoreToItself: boolean): void {
    if (prefix !== undefined || hasStoreToItself || this.#adapter.ownsAllKeys === true) return;
    if (this.#isKeyv5) this.warn(UNOWNED);
    throw new TypeError(UNOWNED);
  }

  /** The result of `deleteMany`. Keyv 5 expects one boolean, and Keyv 6 one for each key. */
  deletionResult(existed: boolean[]): boolean | boolean[] {
    return this.#isKeyv5 ? existed.includes(true) : existed;
  }

  /** Emits `error` if there is a listener. */
  report(error: unknown): void {
    if (this.#adapter.listenerCount("error") > 0) this.#adapter.emit("error", error);
  }

  /** Warns once per `problem`. Keyv 5 discards errors unless the program listens for them. */
  warn(problem: string, detail = ""): void {
    if (this.#warnings.has(problem)) return;
    this.#warnings.add(problem);
    process.emitWarning(escapeControls(problem + detail), "TitanKeyvWarning");
  }

  get #isKeyv5(): boolean {
    return "namespace" in this.#adapter;
  }

  /** The adapter's namespace. Also records whether a newly attached Keyv has replaced another. */
  #current(): string {
    const namespace = this.#adapter.namespace ?? "";
    if (knownNamespaces.size < MAX_SHARED_NAMESPACES) knownNamespaces.add(namespace);
    const before = this.#beforeAttach ?? namespace;
    this.#beforeAttach = undefined;
    if (before !== namespace) {
      if (this.#shared.size < MAX_SHARED_NAMESPACES) this.#shared.add(before).add(namespace);
      else this.#shared.add("");
      this.warn(SHARED);
    }
    return namespace;
  }
}

/** The stored keys of one namespace, or all keys. */
export class Scope {
  /** The namespace and one colon. This matches the keys of Keyv 6 too, which have two colons. */
  readonly prefix: string | undefined;
  readonly #owner: KeyvNamespaces;

  constructor(namespace: string, owner: KeyvNamespaces) {
    this.#owner = owner;
    this.prefix = namespace === "" ? undefined : `${namespace}:`;
  }

  /**
   * Pairs each entry with the key by which Keyv knows it. A marker, or an entry of a nested
   * namespace, a collection or a queue, is paired with `undefined`.
   * @param entries the stored entries that have the scope's prefix, in key order
   */
  async *name<Entry>(
    entries: AsyncIterable<Entry>,
    keyOf: (entry: Entry) => Uint8Array | string,
    read: ReadBytes,
  ): AsyncGenerator<[string | undefined, Entry], void> {
    const managed = new ManagedKeys(read);
    /**
     * The last two outermost nested namespaces whose markers the scan has seen. Earlier ones need
     * not be kept, because the scan has passed all their keys.
     */
    let marked: string[] = [];
    // Each entry is yielded only after the next has been read, because the empty key of a nested
    // namespace sorts just before the marker that reveals that namespace.
    let last: [string | undefined, Entry] | undefined;
    for await (const entry of entries) {
      const key = Buffer.from(keyOf(entry)).toString("utf8");
      const namespace = key.endsWith(MARKER_KEY) ? key.slice(0, -MARKER_KEY.length) : "";
      const isNested = namespace.length >= (this.prefix?.length ?? Number.POSITIVE_INFINITY);
      if (isNested && !ownerOf(key, marked)) marked = [...marked.slice(-1), namespace];
      if (last !== undefined) yield [this.#nameOf(last[0], marked), last[1]];
      last = [key.includes("#") && (await managed.has(keyOf(entry))) ? undefined : key, entry];
    }
    if (last !== undefined) yield [this.#nameOf(last[0], marked), last[1]];
  }

  /** Leaves out the keys that `name` pairs with `undefined`. */
  async *filter(
    keys: AsyncIterable<Uint8Array>,
    read: ReadBytes,
  ): AsyncGenerator<Uint8Array, void> {
    for await (const [name, key] of this.name(keys, (one) => one, read)) {
      if (name !== undefined) yield key;
    }
  }

  #nameOf(stored: string | undefined, marked: readonly string[]): string | undefined {
    if (stored === undefined || stored.endsWith(MARKER_KEY)) return undefined;
    if (this.prefix === undefined) return stored;
    const at = stored.indexOf(MARK);
    if (at >= 0) return at === this.prefix.length - 1 ? stored.slice(at + MARK.length) : undefined;
    const nested = ownerOf(stored, marked) ?? namespaceOf(stored, this.prefix.length);
    if (nested === undefined) return stored;
    this.#owner.warn(NESTED, JSON.stringify(nested));
    return undefined;
  }
}

function ownerOf(key: string, namespaces: readonly string[]): string | undefined {
  return namespaces.find((namespace) => key.startsWith(`${namespace}:`));
}

/** A known namespace, longer than `minLength`, that is a prefix of `key`. */
function namespaceOf(key: string, minLength: number): string | undefined {
  for (let at = key.indexOf(":", minLength + 1); at >= 0; at = key.indexOf(":", at + 1)) {
    if (knownNamespaces.has(key.slice(0, at))) return key.slice(0, at);
  }
  return undefined;
}

/** @throws TypeError for an entry of `setMany` with an expiry or encryption that would be ignored */
export const checkEntry: (entry: object) => void = unsupportedOptionCheck(
  "setMany()",
  { ttl: "use ttl, in milliseconds", encryption: "set encryption on the store" },
  "ttl",
);

/**
 * Checks the arguments of Keyv's `set`, and converts them to those of a put.
 * @returns undefined for an entry that has expired already
 */
export function toPut(
  key: string,
  value: unknown,
  ttl: number | undefined,
): { key: string; value: string; ttlMs?: number } | undefined {
  if (typeof value !== "string") {
    throw new TypeError(
      `the adapter stores strings, not ${typeof value}; configure a Keyv serializer that returns strings`,
    );
  }
  if (ttl === undefined || ttl === null || ttl === Number.POSITIVE_INFINITY) return { key, value };
  if (typeof ttl !== "number" || Number.isNaN(ttl)) {
    throw new TypeError(`ttl must be a number of milliseconds: ${String(ttl)}`);
  }
  return ttl <= 0 ? undefined : { key, value, ttlMs: Math.ceil(ttl) };
}
