/**
 * Converts entries, results and watch events into conditions for `cas` and `txn`. An entry that the
 * SDK returned is compared by its revision only. Any other object, including a copy of an entry, is
 * interpreted by its fields.
 */
import { constrainsCounters, type ResolvedCodec } from "@titan/kv-common";
import { checkOptions, isRecord } from "@titan/platform";

type Fields = Record<string, unknown>;

/** The fields of a condition, and the `ttlMs` of an entry, which is not compared. */
const FIELDS = {
  key: true,
  value: true,
  revision: true,
  exists: true,
  is: true,
  as: true,
  ttlMs: true,
};
/** Adds what entries, events and the results of `cas` and `txn` have beside their revision. */
const FIELDS_WITH_REVISION = {
  ...FIELDS,
  siblings: true,
  type: true,
  shard: true,
  applied: true,
  succeeded: true,
  answers: true,
};

/** A constructor that returns its argument lets a subclass add a private field to any object. */
const Itself = function (object: object): object {
  return object;
} as unknown as new (
  object: object,
) => object;

/**
 * Marks the entries that the SDK returns with a private field, which is invisible and is not
 * copied. Unlike a `WeakSet`, it adds almost no cost to a scan.
 */
export class ReturnedEntry extends Itself {
  readonly #isReturned = true;

  static mark<Entry extends object>(entry: Entry): Entry {
    return new ReturnedEntry(entry) as unknown as Entry;
  }

  static has(object: object): boolean {
    return #isReturned in object && object.#isReturned;
  }
}

/**
 * @param isWritten whether the call stores this value under the condition's key
 * @returns `given` with only the fields that are conditions
 * @throws TypeError for a field that no condition, entry, event or result has
 */
export function asCondition(
  given: unknown,
  codec: ResolvedCodec<unknown>,
  isWritten: (value: unknown) => boolean,
): unknown {
  if (!isRecord(given)) return given;
  if ("revisions" in given && "answers" in given) {
    throw new TypeError(
      "a txn() across shards has a revision for each operation: pass { revision: result.revisions[index] }",
    );
  }
  const { key, value, revision, exists, is, as } = given;
  const hasRevision = revision !== undefined;
  checkOptions(given, hasRevision ? FIELDS_WITH_REVISION : FIELDS, "a condition");
  const isPlain = is === undefined && as === undefined;
  const ignoresValue =
    hasRevision && isPlain && (ReturnedEntry.has(given) || isResult(given, codec, isWritten));
  return { key, value: ignoresValue ? undefined : value, revision, exists, is, as };
}

/**
 * Whether the `value` field should be ignored instead of compared. That is so in a watch event, in
 * the result of an increment if the view cannot store numbers, and in a copied entry that is
 * written back, since callers edit its value first.
 */
function isResult(
  { key, value, type, shard }: Fields,
  codec: ResolvedCodec<unknown>,
  isWritten: (value: unknown) => boolean,
): boolean {
  if (type !== undefined && shard !== undefined) return true;
  if (typeof value === "number" && !isStorable(value, codec)) return true;
  return key !== undefined && value !== undefined && isWritten(value);
}

function isStorable(number: number, codec: ResolvedCodec<unknown>): boolean {
  if (codec.kind === "schema") return constrainsCounters(codec);
  if (codec.kind !== "custom") return codec.kind === "json";
  try {
    return typeof codec.decode(codec.encode(number)) === "number";
  } catch {
    return false;
  }
}
