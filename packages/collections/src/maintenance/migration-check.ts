/**
 * Tries migrations on all records before any is stored, so that a faulty one changes nothing. The check
 * is listed in the definition, so it can be resumed, and older programs mark what they write behind it.
 */
import type { Definition, StoredDefinition } from "../format/definition.js";
import { hashOf } from "../format/hash.js";
import {
  checkingEntry,
  entryOf,
  isChecking,
  isMigrating,
  type StoredCheck,
  type StoredMigration,
} from "../format/migration-states.js";
import type { BuildOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import type { Context, TextTransaction } from "../records/context.js";
import { type Build, runBuild } from "./builds.js";
import { editDefinition, withEntry } from "./definition-edits.js";
import { deleteDropped, withEndedCheck } from "./dropped-keys.js";
import { clearHasMarkers } from "./marker-sweeps.js";
import { tryMigrations } from "./migration-trial.js";
import { codeOf, listOf } from "./sweep.js";

/** Beyond so many unfinished checks, the oldest is abandoned. */
const MAX_CHECKS = 16;

/** Whether nothing says yet which indexes the program's unfinished migrations change. */
export function isUnchecked({ codec: { version } }: Context, stored: StoredDefinition): boolean {
  return isMigrating(stored, version) && entryOf(stored, version)?.check === undefined;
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
  const id = checkIdOf(context);
  const started = await editDefinition(context, options, (old, tx) => start(context, tx, old, id));
  const check = started.migrations?.find((one) => isChecking(one) && one.check?.id === id)?.check;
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
      // A migration that release 0.4.0 has begun cannot be withdrawn, and reports its own problems.
      return entryOf(stored, codec.version) === undefined ? problems : [];
    },
  };
  const examples = await runBuild(context, build, options, onProgress);
  if (examples[0] === undefined) return check;
  // If this fails, the check only counts as interrupted. The reason for its failure matters more.
  await withdraw(context, check, options).catch(() => undefined);
  const message = `the migration of ${layout.name} has not begun. If it moves unique values between records, drop their index first. Otherwise correct it, or open the collection without it and without a schema, and correct records such as these:${listOf(examples)}`;
  throw new CollectionError(codeOf(examples[0]), message);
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
  const migrations = old.migrations?.filter((one) => !isChecking(one) || one.version > version);
  if (!isUnchecked(context, old)) return withEndedCheck({ ...old, migrations });
  return withEntry({ ...old, migrations }, { id: `${version}`, version, state: "building", check });
}

/**
 * A migration that is corrected after an interruption has to be checked from the start, so the ID
 * depends on the source of the functions. If a bundler changes that, a check is merely repeated.
 */
function checkIdOf({ codec, declared }: Context): string {
  const sources = codec.migrations.map(({ declaration, source }) => [declaration?.name, source]);
  return hashOf(JSON.stringify([sources, declared]));
}

function start(
  context: Context,
  tx: TextTransaction,
  { stored }: Definition,
  id: string,
): StoredDefinition {
  const { migrations = [], indexes } = stored;
  const checks = migrations.filter(isChecking);
  if (!isUnchecked(context, stored) || checks.some(({ check }) => check?.id === id)) return stored;
  tx.delete(context.layout.checkKey(id));
  const check = { id, startedMs: context.wallClockMs(), unchanged: indexes.map((one) => one.id) };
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

/** Removes every trace of a check that has failed. */
async function withdraw(
  context: Context,
  check: StoredCheck,
  options: BuildOptions,
): Promise<void> {
  const stored = await editDefinition(context, options, ({ stored: old }) => {
    const others = old.migrations?.filter((one) => one !== running(old, check)) ?? [];
    return withEndedCheck({ ...old, migrations: others.length > 0 ? others : undefined });
  });
  await deleteDropped(context, stored, options);
  if (stored.hasMarkers) await clearHasMarkers(context, options);
}
