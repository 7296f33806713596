/**
 * Helper functions that inspect a difference between two builds. `accepted.mjs` builds its rules
 * from them.
 */
import { changesBetween, outcomeOf } from "./compare.mjs";

/**
 * Returns the source of the `openCollection` call for the collection that the step opens or uses.
 */
export function openingOf({ step, call, definitions }) {
  return definitions[step.name ?? /\b(?:app|reader)\d+/.exec(call)?.[0]] ?? "";
}

/** The source of a field's type in the step's schema. */
export function typeOf(difference, field) {
  const schema = /schema: (.*?)(?:, indexes: |, migrations: |$)/.exec(openingOf(difference))?.[1];
  const rest = schema?.split(` ${field}: `)[1] ?? "";
  let depth = 0;
  for (let at = 0; at < rest.length; at++) {
    if (depth === 0 && ",}".includes(rest[at])) return rest.slice(0, at).trim();
    if ("([{".includes(rest[at])) depth += 1;
    if (")]}".includes(rest[at])) depth -= 1;
  }
  return rest;
}

/** The top-level fields of the indexes that the step's collection declares, or of one of them. */
export function indexedFields(difference, index = "\\w+") {
  const lists = openingOf(difference).matchAll(new RegExp(`${index}: { fields: \\[(.*?")\\]`, "g"));
  return [...lists].flatMap(([, paths]) => paths.match(/(?<=")\w+/g));
}

/** The top-level fields of the indexes that the step queries. */
export function queriedFields(difference) {
  const indexes = difference.call.match(/(?<=\.by\.)\w+/g) ?? [];
  return indexes.flatMap((index) => indexedFields(difference, index));
}

/** The records that were stored before the step. */
export function recordsOf({ contents }) {
  return Object.keys(contents)
    .filter((key) => key.includes("#r#"))
    .map((key) => contents[key].value);
}

/** Whether the outcome changed from `was` to `is`. Each is an error code or "success". */
export function became({ before, after }, was, is) {
  return outcomeOf(before) === was && outcomeOf(after) === is;
}

/** Whether both builds stored the same data and produced the same events. */
export const hasSameEffects = ({ changes }) => changes.every(isAnswer);

export const isAnswer = ({ path }) => path[0] === "result" || path[0] === "error";

/**
 * How the contents differ after the step, whether a build wrote a key or left it alone. Each path
 * lies within the value of its `key`.
 */
export function storedChanges({ contents, before, after }) {
  const keys = Object.keys({ ...before.stored, ...after.stored });
  const entryIn = ({ stored }, key) => (key in stored ? stored[key] : contents[key]) ?? undefined;
  return keys.flatMap((key) =>
    changesBetween(entryIn(before, key), entryIn(after, key), ["stored", key]).map((change) => ({
      ...change,
      key,
      path: change.path.slice(3),
    })),
  );
}

/** Whether events differ only for keys whose values differ. */
export function eventsFollowContents(difference) {
  const keys = new Set(storedChanges(difference).map(({ key }) => key));
  return difference.changes.every(
    (change) => isAnswer(change) || change.path[0] === "stored" || keys.has(change.path[1]),
  );
}

/** The indexes in the newer build's definition of the collection. */
export function storedIndexes({ contents, after }) {
  const definitionIn = (stored) => stored["items#definition"] ?? stored["{shop}items#definition"];
  return (definitionIn(after.stored) ?? definitionIn(contents))?.value.indexes ?? [];
}

/** Whether `key` is an entry of an index on one of `fields`. */
export function isEntryOf(difference, key, fields) {
  const paths = storedIndexes(difference).find(({ id }) => key.includes(`#i#${id}#`))?.fields ?? [];
  return paths.some((path) => fields.includes(/^\w+/.exec(path)[0]));
}
