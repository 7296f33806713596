/**
 * Compares what two builds did in each step of a program.
 *
 * @typedef {object} Observation
 * @property {unknown} [result] what the step returned
 * @property {{ name: string, code?: string, outcome?: string }} [error] what it threw instead
 * @property {Record<string, unknown>} stored the keys that it changed, with `null` for a deleted one
 * @property {Record<string, unknown[]>} events the watch events of each key
 * @property {number} tookMs the simulated time that it took
 *
 * @typedef {object} Difference
 * @property {import("./code.mjs").Step} step
 * @property {string} call the source of the step
 * @property {Record<string, string>} definitions the source of each name, up to and with this step
 * @property {Record<string, unknown>} contents what both builds had stored before the step
 * @property {Observation} before
 * @property {Observation} after
 * @property {{ path: string[], before: unknown, after: unknown }[]} changes
 */
import { sourceOf } from "./code.mjs";

/**
 * Titan's own results and errors may gain fields, whereas a program's data may not. Each of Titan's
 * objects has one of these fields, which the generators never use in data.
 */
const TITAN_FIELDS = [
  "applied",
  "attempt",
  "attempts",
  "cursor",
  "due",
  "fields",
  "files",
  "filesMerged",
  "isChanged",
  "key",
  "keyspace",
  "kind",
  "mode",
  "name",
  "nodeId",
  "problemCount",
  "revision",
  "revisions",
  "shard",
  "siblings",
  "succeeded",
  "token",
  "type",
  "value",
];

/** `typesOf` marks the fields of the results that it describes. */
const isTitanField = (field) => TITAN_FIELDS.includes(field) || field.startsWith("type of ");
const isObject = (value) => typeof value === "object" && value !== null;

/** The innermost places in which two values differ. */
export function changesBetween(before, after, path = []) {
  if (before === after) return [];
  const haveSameShape = isObject(before) && isObject(after) && before.length === after.length;
  if (!haveSameShape) return [{ path, before, after }];
  const mayGrow =
    path[0] !== "stored" && !Array.isArray(before) && Object.keys(before).some(isTitanField);
  return Object.keys(mayGrow ? before : { ...before, ...after }).flatMap((name) =>
    changesBetween(before[name], after[name], [...path, name]),
  );
}

/** @returns {Generator<Difference>} */
function* differencesOf(program, observations) {
  const definitions = {};
  const contents = {};
  for (const [at, step] of program.steps.entries()) {
    const [before, after] = observations.map((all) => all[at]);
    // A run ends at a step that never settles.
    if (before === undefined || after === undefined) return;
    const call = sourceOf(step.code);
    if (step.name) definitions[step.name] = call;
    const changes = changesBetween(before, after);
    if (changes.length > 0) yield { step, call, definitions, contents, before, after, changes };
    for (const [key, entry] of Object.entries(before.stored)) {
      if (entry === null) delete contents[key];
      else contents[key] = entry;
    }
  }
}

/**
 * Finds the first difference that no entry accepts. If an accepted step leaves the builds in different
 * states, the program runs again without it, so that the later steps are still compared.
 *
 * @param {import("./code.mjs").Program} program
 * @param {(program: import("./code.mjs").Program) => Promise<Observation[][]>} runOnBoth
 * @param {readonly { matches: (difference: Difference) => boolean, changesFiles?: boolean }[]} entries
 * @returns the difference if there is one, the program up to it, and the entries that were used
 */
export async function compare(program, runOnBoth, entries) {
  const used = [];
  for (const difference of differencesOf(program, await runOnBoth(program))) {
    const { step, changes } = difference;
    const at = program.steps.indexOf(step);
    const entry = entries.find(({ matches }) => matches(difference));
    if (entry === undefined) {
      return { difference, program: { ...program, steps: program.steps.slice(0, at + 1) }, used };
    }
    used.push(entry);
    const changesState = changes.some(({ path }) => ["stored", "tookMs"].includes(path[0]));
    if (step.name || changesState || entry.changesFiles) {
      const steps = program.steps.toSpliced(at, 1);
      const rest = await compare({ ...program, steps }, runOnBoth, entries);
      return { ...rest, used: [...used, ...rest.used] };
    }
  }
  return { difference: undefined, program, used };
}

const outcomeOf = ({ error }) => error?.code ?? error?.name ?? "success";

/**
 * Summarizes a difference. The shrinker must preserve this, so that it does not switch to another
 * difference.
 */
export function symptomOf({ before, after, changes }) {
  const [was, is] = [before, after].map(outcomeOf);
  return was === is ? `a change of "${changes[0].path[0]}"` : `${was} became ${is}`;
}
