/**
 * Tries migrations on all records before any result is stored, so that a faulty migration changes
 * nothing. This *check* is listed in the definition, so that it can be resumed. While it is listed,
 * older programs mark the records that they write, since the check may already have passed those
 * keys.
 */

import type { CallOptions } from "@titan/kv-common";
import { isDefault } from "../format/computations.js";
import type { Definition, StoredDefinition } from "../format/definition.js";
import { hashOf } from "../format/hash.js";
import { SEPARATOR } from "../format/key-values.js";
import {
  checkIdsOf,
  checkingEntry,
  entryOf,
  isAddedAfter,
  isChecking,
  isMigrating,
  type StoredCheck,
  type StoredMigration,
} from "../format/migration-states.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import {
  type Context,
  exceedsQuota,
  readDefinition,
  type TextTransaction,
} from "../records/context/context.js";
import { type Build, runBuild } from "./builds.js";
import { editDefinition, withEntry } from "./definition-edits.js";
import { deleteCheckKeys, deleteDropped, withEndedCheck } from "./dropped-keys.js";
import { clearHasMarkers } from "./marker-sweeps.js";
import { examine, tryMigrations, withKeysInMemory } from "./migration-trial.js";
import { codeOf, listOf, retrying, type Sweep, sweep } from "./sweep.js";

type Trial = Pick<Build, "isBuilding" | "step">;

/** The definition lists at most this many unfinished checks. A further one replaces the oldest. */
const MAX_CHECKS = 16;
/**
 * A check that resumes first repeats this many records, in case the schema has changed. The number is
 * small, so that a short-lived process still has time to make progress.
 */
const REPEATED_RECORDS = 50;
/** A check's second pass covers the marked records. Its checkpoint has the check's key with this suffix. */
const MARKED = ".marked";
/** If a check is still unfinished after this time, other programs assume that its deploy was given up. */
const ABANDONED_MS = 24 * 3_600_000;

/**
 * Whether the program's migrations are unfinished, and have not been checked in their current form.
 */
export function isUnchecked({ codec, check: own }: Context, stored: StoredDefinition): boolean {
  const check = entryOf(stored, codec.version)?.check;
  const isChecked = checkIdsOf(check).includes(own.id);
  return isMigrating(stored, codec.version) && !isChecked;
}

/**
 * @returns the check, which has passed unless another process has ended it; see {@link withPassed}
 * @throws CollectionError with examples of the records that the migrations fail on
 */
export async function checkMigrations(
  context: Context,
  { onProgress, ...options }: BuildOptions,
): Promise<StoredCheck | undefined> {
  const { layout, codec } = context;
  const { id } = context.check;
  const started = await editDefinition(context, options, (old, tx) =>
    withStarted(context, tx, old, id),
  );
  const check = listedCheck(started, id);
  if (check === undefined) return undefined;
  const build: Build = {
    key: layout.checkKey(id),
    name: "(check)",
    isBuilding: ({ stored }) => running(stored, check) !== undefined,
    async step(tx, keys, definition) {
      const { stored } = definition;
      const { problems, changed } = await tryMigrations(context, tx, keys, definition, id);
      const next = withChanged(stored, check, changed);
      if (next !== stored) tx.put(layout.definitionKey, JSON.stringify(next));
      // A migration that has begun cannot be withdrawn, and reports its own problems.
      return entryOf(stored, codec.version) === undefined ? problems : [];
    },
  };
  const examples = await findProblems(context, build, options, onProgress).catch(
    async (error: unknown) => {
      if (!exceedsQuota(error)) throw error;
      await deleteCheckKeys(context, id, options);
      const kept = new Map<string, string>();
      const step: Build["step"] = (tx, ...rest) =>
        build.step(withKeysInMemory(context, tx, kept), ...rest);
      return checkFirst(context, { ...build, step }, Number.POSITIVE_INFINITY, options);
    },
  );
  if (examples[0] === undefined) return check;
  // A failure to withdraw is ignored, since the check's own error matters more. The check then
  // merely counts as interrupted.
  await withdraw(context, check, options).catch(() => undefined);
  throw notBegun(context, examples[0], examples);
}

/**
 * Checks the migrations when the limit on value sizes leaves no room to list the check in the
 * definition. Such a check keeps its state in memory, so it begins again after an interruption.
 * @throws CollectionError as {@link checkMigrations} does
 */
export async function checkUnlisted(context: Context, options: CallOptions): Promise<void> {
  const { codec, definitions } = context;
  const { id } = context.check;
  const listed = definitions.last && listedCheck(definitions.last.stored, id);
  if (listed !== undefined) await withdraw(context, listed, options);
  const kept = new Map<string, string>();
  const trial: Trial = {
    isBuilding: ({ stored }) => entryOf(stored, codec.version) === undefined,
    async step(tx, keys, definition) {
      const inMemory = withKeysInMemory(context, tx, kept);
      return (await tryMigrations(context, inMemory, keys, definition, id)).problems;
    },
  };
  const examples = await checkFirst(context, trial, Number.POSITIVE_INFINITY, options);
  if (examples[0] !== undefined) throw notBegun(context, examples[0], examples);
}

function listedCheck({ migrations }: StoredDefinition, id: string): StoredCheck | undefined {
  return migrations?.find((one) => isChecking(one) && one.check?.id === id)?.check;
}

function notBegun({ layout }: Context, first: Problem, examples: Problem[]): CollectionError {
  const advice =
    first.type === "duplicate"
      ? "If it moves unique values between records, drop their index first. Otherwise correct it"
      : "Correct it";
  const message = `the migration of ${layout.name} has not begun. ${advice}, or open the collection without it and without a schema, and correct records such as these:${listOf(examples)}`;
  return new CollectionError(codeOf(first), message);
}

async function findProblems(
  context: Context,
  build: Build,
  options: CallOptions,
  onProgress: BuildOptions["onProgress"],
): Promise<Problem[]> {
  const { layout, codec } = context;
  const isResumed = (await retrying(() => context.store.get(build.key, options))) !== undefined;
  // A schema change does not change the check's ID, so a resumed check repeats the first records. A
  // faulty schema usually fails on those.
  let examples = isResumed ? await checkFirst(context, build, REPEATED_RECORDS, options) : [];
  if (examples.length === 0) examples = await runBuild(context, build, options, onProgress);
  // Also check the marked records, which older programs wrote while the check was running.
  if (examples.length === 0 && context.definitions.last?.stored.hasMarkers) {
    const markers = layout.markerPrefix(`${codec.version}`);
    examples = await runBuild(
      context,
      { ...build, key: build.key + MARKED, markers },
      options,
      undefined,
    );
  }
  return examples;
}

/** Checks the first `count` records without a checkpoint, and returns the first problems. */
async function checkFirst(
  context: Context,
  build: Trial,
  count: number,
  options: CallOptions,
): Promise<Problem[]> {
  let left = count;
  const step: Sweep["step"] = async (tx, keys) => {
    const definition = await readDefinition(context, tx);
    return build.isBuilding(definition)
      ? build.step(tx, keys.slice(0, left), definition)
      : undefined;
  };
  const prefix = context.layout.recordPrefix + SEPARATOR;
  const job = { prefix, after: undefined, readOnly: false, options, step };
  for await (const { keys, problems } of sweep(context, job)) {
    left -= keys.length;
    if (problems.length > 0 || left <= 0) return problems;
  }
  return [];
}

/**
 * Finds out in memory which indexes the migrations change, when no check is stored and the program
 * cannot store one.
 */
export async function checkWithoutWriting(context: Context, options: CallOptions): Promise<void> {
  const { layout, codec, definitions } = context;
  const { stored, indexes } = definitions.last as Definition;
  if (!isMigrating(stored, codec.version) || entryOf(stored, codec.version)?.check) return;
  let unchanged = indexes;
  const step: Sweep["step"] = async (tx, keys) => {
    const { changed } = await examine(context, tx, keys, unchanged);
    unchanged = unchanged.filter((index) => !changed.has(index.stored.id));
    return unchanged.length > 0 ? [] : undefined;
  };
  const job = {
    prefix: layout.recordPrefix + SEPARATOR,
    after: undefined,
    readOnly: true,
    options,
    step,
  };
  for await (const _ of sweep(context, job));
  context.check.unchanged = unchanged.map((index) => index.stored.id);
}

/**
 * Removes the checks of abandoned deploys. Otherwise the running version would keep marking its
 * writes forever.
 */
export async function abandonOldChecks(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
): Promise<StoredDefinition> {
  let next = stored;
  for (const { check } of stored.migrations?.filter(isChecking) ?? []) {
    if (check && context.wallClockMs() - check.startedMs > ABANDONED_MS)
      next = await editDefinition(context, options, (old) => without(old.stored, check));
  }
  return next;
}

/** Makes the migrations part of the collection, unless another process has ended their check. */
export function withPassed(
  context: Context,
  old: StoredDefinition,
  passed: StoredCheck,
): StoredDefinition {
  const { version } = context.codec;
  const check = running(old, passed)?.check;
  if (check === undefined) return old;
  const entry = entryOf(old, version);
  if (entry === undefined) {
    const migrations = old.migrations?.filter((one) => !isChecking(one) || one.version > version);
    const endsOthers = (old.migrations?.length ?? 0) - (migrations?.length ?? 0) > 1;
    return withEntry(
      { ...(endsOthers ? withEndedCheck(old) : old), migrations },
      { id: `${version}`, version, state: "building", check },
    );
  }
  const next = without(old, passed);
  if (!isUnchecked(context, old)) return next;
  // Programs with the earlier functions may still run, so an index has to be unchanged by both.
  const { check: earlier = check } = entry;
  const unchanged = check.unchanged.filter(
    (id) => earlier.unchanged.includes(id) || isAddedAfter(earlier, id),
  );
  const repeats = checkIdsOf(entry.check).slice(0, MAX_CHECKS);
  return withEntry(next, { ...entry, check: { ...check, unchanged, repeats } });
}

/**
 * A migration that is corrected before it is complete has to be checked from the start, so the ID
 * depends on the source of the functions. If a bundler changes that, a check is merely repeated.
 */
export function checkIdOf({ codec: { migrations }, declared, computed }: Context): string {
  const sources = migrations.map(({ name, source }) => [name, source]);
  const defaults = computed.all.filter(isDefault).map(({ path }) => path);
  return hashOf(JSON.stringify([sources, declared, defaults]));
}

function withStarted(
  context: Context,
  tx: TextTransaction,
  { stored }: Definition,
  id: string,
): StoredDefinition {
  const { migrations = [], indexes, lastIndex } = stored;
  const checks = migrations.filter(isChecking);
  if (!isUnchecked(context, stored) || checks.some(({ check }) => check?.id === id)) return stored;
  tx.delete(context.layout.checkKey(id));
  tx.delete(context.layout.checkKey(id) + MARKED);
  const check = {
    id,
    startedMs: context.wallClockMs(),
    lastIndex,
    unchanged: indexes.map((one) => one.id),
  };
  const kept = migrations.filter((one) => checks.length < MAX_CHECKS || one !== checks[0]);
  return { ...stored, migrations: [...kept, checkingEntry(context.codec.version, check)] };
}

function running(
  { migrations }: StoredDefinition,
  { id, startedMs }: StoredCheck,
): StoredMigration | undefined {
  return migrations?.find(
    (one) => isChecking(one) && one.check?.id === id && one.check.startedMs === startedMs,
  );
}

/** Notes the IDs of indexes whose entries the migrations change. */
function withChanged(
  old: StoredDefinition,
  check: StoredCheck,
  changed: ReadonlySet<string>,
): StoredDefinition {
  const entry = running(old, check);
  if (entry?.check?.unchanged.some((id) => changed.has(id)) !== true) return old;
  const unchanged = entry.check.unchanged.filter((id) => !changed.has(id));
  const next = { ...entry, check: { ...check, unchanged } };
  return { ...old, migrations: old.migrations?.map((one) => (one === entry ? next : one)) };
}

function without(old: StoredDefinition, check: StoredCheck): StoredDefinition {
  const others = old.migrations?.filter((one) => one !== running(old, check)) ?? [];
  return withEndedCheck({ ...old, migrations: others.length > 0 ? others : undefined });
}

/** Removes a failed check from the definition, and deletes its keys. */
async function withdraw(
  context: Context,
  check: StoredCheck,
  options: BuildOptions,
): Promise<void> {
  const stored = await editDefinition(context, options, (old) => without(old.stored, check));
  await deleteDropped(context, stored, options);
  if (stored.hasMarkers) await clearHasMarkers(context, options);
}
