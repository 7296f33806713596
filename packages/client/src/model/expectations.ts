/**
 * Converts entries, results, watch events and callers' own records into conditions for `cas` and
 * `txn`. An entry that the SDK returned is compared by its revision only. Any other object,
 * including a copy of an entry, is interpreted by its fields.
 */
import { constrainsCounters, type ResolvedCodec } from "@titan/kv-common";
import { isRecord } from "@titan/platform";

type Fields = Record<string, unknown>;

const CONDITION_FIELDS = ["key", "value", "revision", "exists", "is", "as"];
/** Names that suggest a comparison. Ignoring such a field would change what the caller meant. */
const OPERATOR_NAME =
  /^(op|operator|cmp|compar(e|ison|ator)|condition|not|absent|present|missing|exist|eq|equals?|neq?|not_?equals?|less|greater|[gl]te?)$/i;
const OPERATOR = /^([<>]=?|[!=]==?|=|<>|eq|neq?|[gl]te?|(not[-_ ]?)?equals?|less|greater)$/i;
const REVISION_NAME = /^(_?rev|version(stamp)?|etag|\w*revision)$/i;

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
 * @returns `given` with only the fields that are conditions, or could be meant as one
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
  const condition: Fields = {};
  // A loop over the fields of `given` would miss getters.
  for (const name of CONDITION_FIELDS) condition[name] = given[name];
  const hasRevision = condition["revision"] !== undefined;
  for (const [name, value] of Object.entries(given)) {
    const isSuspect =
      OPERATOR_NAME.test(name) ||
      (!hasRevision && REVISION_NAME.test(name)) ||
      (!hasRevision && typeof value === "string" && OPERATOR.test(value));
    if (isSuspect) condition[name] = value;
  }
  const isPlain = condition["is"] === undefined && condition["as"] === undefined;
  if (hasRevision && isPlain && (ReturnedEntry.has(given) || isResult(given, codec, isWritten)))
    condition["value"] = undefined;
  return condition;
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
