/**
 * The accepted differences in behavior from each release. An entry describes either the wrong
 * result that it `corrects`, or the older program that it `restores` (makes work again). Its
 * `matches` function must account for every difference in a step, so it checks the cause in the
 * program, the direction of the change, and that nothing else has changed.
 */
import { isDeepStrictEqual } from "node:util";
import { runInNewContext } from "node:vm";
import {
  became,
  eventsFollowContents,
  hasSameEffects,
  indexedFields,
  isAnswer,
  isEntryOf,
  openingOf,
  queriedFields,
  recordsOf,
  storedChanges,
  storedIndexes,
  typeOf,
} from "./facts.mjs";
import { FIELDS } from "./generate/fields.mjs";

const NOT_READY = "COLLECTION_INDEX_NOT_READY";
const DUPLICATE = "COLLECTION_DUPLICATE";
/**
 * These match the schema types that have a default, and those whose default release 0.5.0
 * overlooked.
 */
const DEFAULT =
  /\.(default|prefault|catch)\(|given \?\?|v\.(fallback|nullish)|v\.\w*ptional\(.*\), |"="/;
const OVERLOOKED_DEFAULT = /^v\.exactOptional\(.*\), [^v]*\)$|\.overwrite\(/;

const hasSameAnswer = ({ changes }) => !changes.some(isAnswer);
const isUniqueOpen = ({ step, call }) => step.name !== undefined && call.includes("unique: true");

function isLateUnrepeatability(difference) {
  const isRaised = ({ path, before, after }) => path[0] === "oldestWriter" && after > before;
  return (
    openingOf(difference).includes("migrations: [(") &&
    recordsOf(difference).length > 100 &&
    difference.changes.every(({ path }) => path[1]?.endsWith("#definition")) &&
    storedChanges(difference).every(isRaised)
  );
}

function isOverlookedDefault(difference) {
  const fields = indexedFields(difference).filter((field) =>
    OVERLOOKED_DEFAULT.test(typeOf(difference, field)),
  );
  if (fields.length === 0) return false;
  const lacks = (record, field) =>
    (field === "address" ? record.address?.city : record[field]) === undefined;
  const lacking = fields.filter((field) =>
    recordsOf(difference).some((record) => lacks(record, field)),
  );
  if (became(difference, "success", NOT_READY)) {
    // A read-only client cannot store the default, so its query is now refused instead of missing
    // records.
    const isAffected = queriedFields(difference).some((field) => lacking.includes(field));
    return isAffected && openingOf(difference).includes("openReadOnly");
  }
  if (became(difference, "success", DUPLICATE))
    return lacking.length > 0 && isUniqueOpen(difference);
  if (became(difference, "COLLECTION_NOT_INDEXABLE", "success")) {
    return lacking.length > 0 && difference.step.name !== undefined;
  }
  const isDefault = ({ key, path, before }) =>
    (key.endsWith("#definition") && path[2] === "defaults") ||
    (fields.includes(path[0]) && before === undefined) ||
    isEntryOf(difference, key, lacking);
  return (
    hasSameAnswer(difference) &&
    eventsFollowContents(difference) &&
    storedChanges(difference).every(isDefault)
  );
}

function isRemovedValue(difference) {
  const isRemoving = typeOf(difference, "email").includes("text || undefined");
  if (!isRemoving || !openingOf(difference).includes("migrations: ")) return false;
  if (became(difference, DUPLICATE, "success")) {
    return isUniqueOpen(difference) && [difference.before.error.value].flat().includes("");
  }
  const isRemoval = ({ key, path, before, after }) =>
    (path[0] === "email" && before === "" && after === undefined) ||
    (isEntryOf(difference, key, ["email"]) && /#s:(#|$)|#a:null/.test(key));
  const isAbsentField = ({ path, before, after }) =>
    path.at(-1) === "email" && before === "(undefined)" && after === undefined;
  const removals = storedChanges(difference);
  // A query first migrates the records of older versions, and then no longer finds this one.
  const isAffectedQuery =
    removals.length > 0 &&
    queriedFields(difference).includes("email") &&
    became(difference, "success", "success");
  return (
    storedIndexes(difference).some(({ fields }) => fields.includes("email")) &&
    (isAffectedQuery || difference.changes.filter(isAnswer).every(isAbsentField)) &&
    eventsFollowContents(difference) &&
    removals.every(isRemoval)
  );
}

function isRestoredOrder({ call, before, after, changes }) {
  if (!/^together\(.*\.deleteRange\(/.test(call)) return false;
  // A burst can end with a read of the key to which it has just written "8".
  const isFinalRead = ({ path, after: value }) =>
    path.join() === `result,${after.result?.length - 1}` && value === "8";
  const isInCallOrder = () => {
    let at = 0;
    return after.putOrder.every((key) => (at = call.indexOf(`"${key}"`, at) + 1) > 0);
  };
  return (
    changes.every((change) => change.path[0] === "putOrder" || isFinalRead(change)) &&
    isDeepStrictEqual(before.putOrder.toSorted(), after.putOrder.toSorted()) &&
    isInCallOrder()
  );
}

/**
 * Whether a call that used to fail with `NOT_READY` now proceeds. A transaction then continues, and
 * may write or fail in another way.
 */
function isNoLongerRefused(difference) {
  if (difference.before.error?.code !== NOT_READY) return false;
  if (difference.call.startsWith("db.transaction(")) return true;
  // The query can now reach a record that does not fit the schema.
  const outcomes = ["success", "COLLECTION_DECODE_FAILED"];
  return (
    outcomes.some((outcome) => became(difference, NOT_READY, outcome)) && hasSameEffects(difference)
  );
}

function isUniqueLookup(difference) {
  return (
    isNoLongerRefused(difference) &&
    difference.call.includes(`.by.${difference.before.error.index}.get(`) &&
    /migrations: .*build: false|openReadOnly.*migrations: /.test(openingOf(difference))
  );
}

/** Whether the call has a condition that `value` does not meet, with or without regard to case. */
function excludes(call, value) {
  const conditions = call.matchAll(
    /(prefix|[gl]te?|startsWith|(?<=\.by\.\w+\.)get)(?:: |\()\[?(new Date\(.*?\)|".*?"|[-\w.]+)/g,
  );
  return [...conditions].some(([, operator, source]) => {
    const given = indexedValueOf(source);
    const meets = (one, bound) =>
      ({ gt: one > bound, gte: one >= bound, lt: one < bound, lte: one <= bound })[operator] ??
      one === bound;
    const folded = [value, given].map((one) => one?.toLowerCase?.() ?? one);
    return !meets(value, given) || !meets(...folded);
  });
}

/** What an index holds for a value of `fields.mjs`, which is given as source text. */
function indexedValueOf(source) {
  const value = runInNewContext(`(${source})`);
  return Array.isArray(value) ? value[0] : (value?.toJSON?.() ?? value?.city ?? value);
}

function isQueryBesideDefault(difference) {
  if (!isNoLongerRefused(difference)) return false;
  const isBeside = (field) => {
    if (!DEFAULT.test(typeOf(difference, field))) return false;
    const value = indexedValueOf(FIELDS[field].fallback);
    return value === undefined || excludes(difference.call, value);
  };
  return (
    /openReadOnly|build: false/.test(openingOf(difference)) &&
    indexedFields(difference, difference.before.error.index).some(isBeside)
  );
}

/**
 * @type {Record<string, readonly {
 *   corrects?: string,
 *   restores?: string,
 *   matches: (difference: import("./compare.mjs").Difference) => boolean,
 * }[]>}
 */
export const ACCEPTED = {
  "06984175": [
    {
      corrects:
        "A bare migration ran twice on a record that an older version put back, if its first 100 results were repeatable.",
      matches: isLateUnrepeatability,
    },
    {
      corrects:
        "An index missed the default of Valibot's `exactOptional`, or of a nested `overwrite` of zod.",
      matches: isOverlookedDefault,
    },
    {
      corrects: "A migration kept an indexed value that the schema removes.",
      matches: isRemovedValue,
    },
    {
      restores: "A program for 0.4.0 relies on the order of its writes during a range deletion.",
      matches: isRestoredOrder,
    },
    {
      restores: "A program for 0.4.0 looks up a unique value while a migration is unfinished.",
      matches: isUniqueLookup,
    },
    {
      restores: "A program for 0.4.0 queries other values than a default that is not stored yet.",
      matches: isQueryBesideDefault,
    },
  ],
};
