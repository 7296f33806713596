/**
 * Keeps an import or a restore out of the collections and queues that its target already has.
 * docs/formats/collections.md and docs/formats/queue.md describe the keys.
 *
 * Such writes bypass a collection's indexes, and an old key of a queue brings its job or schedule
 * back. An empty collection is no obstacle if the new keys have the indexes that it defines. An
 * empty queue is one, because its jobs may be the very ones that have finished.
 */
import { toLatin1 } from "../keys/key-span.js";
import { attempt } from "../values/value-parts.js";
import { DEFINITION, keyOf, listNames, rebuildWarning, UNVERIFIED } from "./live-collections.js";

/** The lengths cover the longest valid name in UTF-8, and bound the memory for names. */
const COLLECTION_KEY =
  /^([^#]{1,1100})#(?:(r#[ns]:|i#[^#]+\.\d+#)|marker#(?:[^#]+\.)?\d+#[ns]:|build##|(definition$|unverified$|build#))/;
const QUEUE_KEY = /^(?:(\{[^#]{1,1100})~queue|([^#]{1,1100})~queue\{\2\})#/;
/** An application may well use these key names too, so their values must have Titan's form. */
const OWN_VALUES: Readonly<Record<string, RegExp>> = {
  definition: /^\{"format":/,
  unverified: /^(repaired)?$/,
  "build#": /^\{"(after|done|code)":/,
};
const HASH = 0x23;
const MAX_NAMES = 10_000;

const REASONS = {
  collection: (names: string) =>
    `the collection ${names} already has data, and these keys would bypass its indexes`,
  indexes: (names: string) =>
    `the collection ${names} already exists, and these records come without a matching definition of its indexes`,
  queue: (names: string) =>
    `the queue ${names} already exists, and these keys would bring back finished or cancelled jobs and schedules`,
  denied: (names: string) =>
    `without permission to read all keys of ${names}, it is unknown whether that collection or queue already has data`,
};
type Reason = keyof typeof REASONS;

interface StoredEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Lists at most one entry of the target. */
export type EntryLister = (range: { prefix: Buffer; limit: 1 }) => AsyncIterable<StoredEntry>;

/** What a key belongs to. Its texts are Latin-1, one character for each byte. */
export interface Part {
  /** The text before the key's first `#`. */
  readonly root: string;
  readonly name: string;
  readonly role: "queue" | "definition" | "data" | "bookkeeping";
}

/** What the target had under a root before the first write to it. */
interface Found {
  reason?: Reason | undefined;
  /** The indexes of an empty collection, as JSON. */
  readonly indexes?: string | undefined;
  /** Whether a repair has marked the collection. Another mark would cancel its automatic rebuild. */
  readonly isRepaired?: boolean;
}

export class CollectionGuard {
  readonly #list: EntryLister;
  readonly #isBypassed: boolean;
  /** The latest roots. One that is forgotten is looked up again, which can only refuse more. */
  readonly #found = new Map<string, Found>();
  readonly #obstacles = new Map<string, Part & Found & { readonly reason: Reason }>();
  #hasMoreObstacles = false;

  /** @param isBypassed whether the user has allowed the writes */
  constructor(list: EntryLister, isBypassed: boolean) {
    this.#list = list;
    this.#isBypassed = isBypassed;
  }

  /** Whether any key so far belongs to a collection or a queue. */
  get hasKeys(): boolean {
    return this.#found.size > 0;
  }

  /**
   * Notes a key that is to be written, or without a value deleted. Consult `refusal` before writing.
   * @returns the mark to store, if this is the first key that bypasses a collection's indexes
   * @throws what listing the target throws, except for a denial
   */
  async note(key: Uint8Array, value?: Uint8Array): Promise<Buffer | undefined> {
    const part = partOf(key, value);
    if (part === undefined) return;
    const found = await this.#find(part);
    if (found.reason === "indexes" && part.role === "definition") this.#clear(part, found);
    const { reason } = found;
    if (reason === undefined || this.#obstacles.has(part.root)) return;
    if (reason === "indexes" && part.role !== "data") return;
    if (this.#obstacles.size < MAX_NAMES) {
      const obstacle = { ...part, ...found, reason };
      this.#obstacles.set(part.root, obstacle);
      return markOf(obstacle);
    }
    this.#hasMoreObstacles = true;
    return undefined;
  }

  /** Notes a key of the source that is not written, because the target has it. */
  async noteKept(key: Uint8Array, value: Uint8Array | undefined): Promise<void> {
    const part = partOf(key, value);
    if (part?.role !== "definition" || value === undefined) return;
    const found = await this.#find(part);
    if (found.reason === "indexes" && found.indexes === indexesOf(value)) this.#clear(part, found);
  }

  /** Admits the collections with data that `other`, which has seen other keys, has not met. */
  admitUnlessIn(other: CollectionGuard): void {
    if (other.#hasMoreObstacles) return;
    for (const [root, { reason }] of this.#obstacles) {
      if (reason === "collection" && !other.#obstacles.has(root)) this.#obstacles.delete(root);
    }
  }

  /** The keys that say which collections need a `rebuild()`; see `live-collections.ts`. */
  get marks(): Buffer[] {
    return [...this.#obstacles.values()].flatMap((part) => markOf(part) ?? []);
  }

  /** Why the keys so far must not be written, with the ways out. */
  refusal(where = ""): string | undefined {
    if (this.#isBypassed || (this.#obstacles.size === 0 && !this.#hasMoreObstacles)) return;
    const reasons = Object.entries(REASONS).flatMap(([reason, describe]) => {
      const names = this.#names((one) => one.reason === reason);
      return names.length === 0 ? [] : describe(listNames(names) + where);
    });
    if (this.#hasMoreObstacles) reasons.push("further collections or queues already exist");
    return (
      `${reasons.join("; ")}. Leave these keys out (the prefix 'NAME#' selects one collection and no queue), ` +
      "or pass --bypass-collections, and afterwards call rebuild() on each collection"
    );
  }

  /** What remains to be done after writes that the user has allowed. */
  warnings(where = ""): string[] {
    if (!this.#isBypassed) return [];
    const rest = `${this.#hasMoreObstacles ? " and possibly others" : ""}${where}`;
    const collections = this.#names(({ role }) => role !== "queue");
    const queues = this.#names(({ role }) => role === "queue");
    const repeats = `finished jobs can run again, and waiting ones twice, in the queue ${listNames(queues)}`;
    return [
      ...(collections.length > 0 ? [rebuildWarning(collections) + rest] : []),
      ...(queues.length > 0 ? [repeats + rest] : []),
    ];
  }

  #names(isChosen: (obstacle: Part & { readonly reason: Reason }) => boolean): string[] {
    return [...this.#obstacles.values()].filter(isChosen).map(({ name }) => name);
  }

  #clear({ root }: Part, found: Found): void {
    found.reason = undefined;
    this.#obstacles.delete(root);
  }

  async #find(part: Part): Promise<Found> {
    const known = this.#found.get(part.root);
    if (known !== undefined) return known;
    const found = await this.#lookUp(part).catch((error: unknown): Found => {
      if ((error as { reason?: unknown }).reason !== "PERMISSION_DENIED") throw error;
      return { reason: "denied" };
    });
    const [oldest = ""] = this.#found.keys();
    if (this.#found.size >= MAX_NAMES) this.#found.delete(oldest);
    this.#found.set(part.root, found);
    return found;
  }

  async #lookUp({ root, role }: Part): Promise<Found> {
    if (role === "queue") return (await this.#first(root, "#")) ? { reason: "queue" } : {};
    const [record, entry, definition] = await Promise.all(
      ["#r#", "#i#", DEFINITION].map((section) => this.#first(root, section)),
    );
    if (record ?? entry) {
      const mark = this.#isBypassed ? await this.#first(root, UNVERIFIED) : undefined;
      return { reason: "collection", isRepaired: mark !== undefined && mark.value.length > 0 };
    }
    const indexes = definition && indexesOf(definition.value);
    return indexes === undefined ? {} : { reason: "indexes", indexes };
  }

  /** The first entry under `root + section`, if it belongs to a collection or a queue. */
  async #first(root: string, section: string): Promise<StoredEntry | undefined> {
    for await (const entry of this.#list({ prefix: keyOf(root, section), limit: 1 })) {
      if (partOf(entry.key, entry.value) !== undefined) return entry;
    }
    return undefined;
  }
}

/** Whether an entry belongs to a collection or a queue. */
export function isCollectionKey(key: Uint8Array, value?: Uint8Array): boolean {
  return partOf(key, value) !== undefined;
}

/** What a key belongs to, judged by its form and, if it is given, by its value. */
export function partOf(key: Uint8Array, value: Uint8Array | undefined): Part | undefined {
  if (!key.includes(HASH)) return undefined;
  const text = toLatin1(key);
  const queue = text.includes("~queue") ? QUEUE_KEY.exec(text) : null;
  if (queue !== null) {
    return { root: queue[0].slice(0, -1), name: queue[1] ?? queue[2] ?? "", role: "queue" };
  }
  const [, name, data, common = ""] = COLLECTION_KEY.exec(text) ?? [];
  if (name === undefined) return undefined;
  if (data !== undefined) return { root: name, name, role: "data" };
  if (value && OWN_VALUES[common]?.test(toLatin1(value.subarray(0, 16))) === false)
    return undefined;
  return { root: name, name, role: common === "definition" ? "definition" : "bookkeeping" };
}

function markOf({ root, role, isRepaired }: Part & Found): Buffer | undefined {
  return role === "queue" || isRepaired ? undefined : keyOf(root, UNVERIFIED);
}

/** The indexes of a definition as JSON, or `undefined` if it has none. */
function indexesOf(definition: Uint8Array): string | undefined {
  const indexes = attempt((): unknown => JSON.parse(toLatin1(definition)).indexes);
  return Array.isArray(indexes) && indexes.length > 0 ? JSON.stringify(indexes) : undefined;
}
