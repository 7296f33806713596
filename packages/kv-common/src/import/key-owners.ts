/**
 * Finds the collection or queue that *owns* a key. All of its keys have the form `ROOT#…`. Any program
 * may use such a key, so the definition that is stored under the same root decides.
 * docs/formats/collections.md and queue.md describe the keys.
 */
import { classifyError } from "../api/errors.js";
import { keyAfter, toLatin1 } from "../keys/key-span.js";
import { attempt } from "../values/value-parts.js";
import { partOf } from "./collection-guard.js";
import { DEFINITION, keyOf } from "./live-collections.js";

export const QUEUE_DEFINITION = "#format";
const QUEUE_ROOT = /^(.*)~queue(\{.*\})?$/s;
/** Scans grow from the first size to the second, since finding an owner ends one early. */
const FIRST_SCAN = 64;
const LARGEST_SCAN = 16_384;

export interface Owner {
  readonly kind: "collection" | "queue";
  readonly name: string;
}

export interface KeyRange {
  readonly gte?: Uint8Array | undefined;
  readonly lt?: Uint8Array | undefined;
}

export interface KeyReader {
  readonly get: (key: Uint8Array) => Promise<Uint8Array | undefined>;
  readonly keys: (range: KeyRange & { readonly limit: number }) => AsyncIterable<Uint8Array>;
}

/**
 * The collection or queue whose definition is stored under a root.
 * @param root in Latin-1, one character for each byte
 */
export async function definedOwner(
  get: KeyReader["get"],
  root: string,
): Promise<Owner | undefined> {
  const owner = ownerNamed(root);
  const isQueue = owner.kind === "queue";
  let stored: Uint8Array | undefined;
  try {
    stored = await get(keyOf(root, isQueue ? QUEUE_DEFINITION : DEFINITION));
  } catch (error) {
    // The definition's key may be too long to exist.
    if (classifyError(error).kind !== "invalid-argument") throw error;
  }
  const { format, indexes } = Object(
    attempt((): unknown => stored && JSON.parse(toLatin1(stored))),
  );
  return typeof format === "number" && (isQueue || Array.isArray(indexes)) ? owner : undefined;
}

/**
 * The owner of a key, which need not exist. A key without `#` needs no read. For a user who may not
 * read the definition, the form of the key decides, as it does in an import.
 */
export async function ownerOfKey(
  { get }: Pick<KeyReader, "get">,
  key: Uint8Array,
): Promise<Owner | undefined> {
  const root = rootOf(key);
  if (root === undefined) return undefined;
  try {
    return await definedOwner(get, root);
  } catch (error) {
    if (classifyError(error).kind !== "denied") throw error;
    return partOf(key, undefined) && ownerNamed(root);
  }
}

/**
 * An owner of keys in a range. It lists the range's keys up to that owner. For a user who may not list
 * them, only the bounds are judged.
 */
export async function ownerInRange(reader: KeyReader, range: KeyRange): Promise<Owner | undefined> {
  // A bound among an owner's keys may leave its definition outside the range.
  for (const bound of [range.gte, range.lt]) {
    // A range that ends at `ROOT#` has no key of that root.
    if (bound === undefined || (bound === range.lt && bound.indexOf(0x23) === bound.length - 1))
      continue;
    const owner = await ownerOfKey(reader, bound);
    if (owner !== undefined) return owner;
  }
  try {
    for await (const { owner } of walk(reader, range)) if (owner !== undefined) return owner;
  } catch (error) {
    if (classifyError(error).kind !== "denied") throw error;
  }
  return undefined;
}

/**
 * Lists the collections and queues whose definitions are in a range. There is no registry of them, so
 * this lists the range's keys, and jumps over the rest of each owner that it finds.
 * @param maxKeys ends the search after about this many keys
 * @returns in `next`, the `gte` that continues an unfinished search
 */
export async function findOwners(
  reader: KeyReader,
  range: KeyRange,
  maxKeys: number = Number.POSITIVE_INFINITY,
): Promise<{ owners: Owner[]; next: Uint8Array | undefined }> {
  const owners: Owner[] = [];
  let keyCount = 0;
  for await (const { owner, listed, next } of walk(reader, range)) {
    if (owner !== undefined) owners.push(owner);
    keyCount += listed;
    if (keyCount >= maxKeys) return { owners, next };
  }
  return { owners, next: undefined };
}

/** Why a key of `owner` must not be written directly. */
export function rawWriteRefusal({ kind, name }: Owner): string {
  const harm =
    kind === "queue" ? "can lose or repeat its jobs" : "would bypass its indexes and rules";
  return `this changes keys of the ${kind} ${JSON.stringify(name)} directly, which ${harm}`;
}

/** One scan of a search, which ends at the first owner. */
interface Step {
  readonly owner: Owner | undefined;
  readonly listed: number;
  readonly next: Uint8Array;
}

async function* walk(reader: KeyReader, { gte, lt }: KeyRange): AsyncGenerator<Step> {
  let [next, limit] = [gte, FIRST_SCAN];
  const isAtEnd = (): boolean =>
    next !== undefined && lt !== undefined && Buffer.compare(next, lt) >= 0;
  while (!isAtEnd()) {
    const step = await scan(reader, { gte: next, lt, limit });
    if (step === undefined) return;
    yield step;
    next = step.next;
    limit = step.owner === undefined ? Math.min(4 * limit, LARGEST_SCAN) : FIRST_SCAN;
  }
}

/** @returns undefined if the range has no further owner */
async function scan(
  reader: KeyReader,
  range: KeyRange & { readonly limit: number },
): Promise<Step | undefined> {
  let listed = 0;
  let tried: string | undefined;
  for await (const key of reader.keys(range)) {
    listed += 1;
    const root = rootOf(key);
    // Any number of dead letters precede a queue's definition, so its first key is enough.
    const isCandidate =
      root !== undefined &&
      root !== tried &&
      (QUEUE_ROOT.test(root) || toLatin1(key) === root + DEFINITION);
    if (isCandidate) {
      tried = root;
      const owner = await ownerOfKey(reader, key);
      // "$" is the character after "#".
      if (owner !== undefined) return { owner, listed, next: keyOf(root, "$") };
    }
    if (listed === range.limit) return { owner: undefined, listed, next: keyAfter(key) };
  }
  return undefined;
}

function rootOf(key: Uint8Array): string | undefined {
  const end = key.indexOf(0x23);
  return end > 0 ? toLatin1(key.subarray(0, end)) : undefined;
}

function ownerNamed(root: string): Owner {
  const queue = QUEUE_ROOT.exec(root)?.[1];
  return {
    kind: queue === undefined ? "collection" : "queue",
    name: keyOf(queue ?? root).toString(),
  };
}
