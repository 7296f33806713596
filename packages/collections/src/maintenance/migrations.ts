/** Stores the results of the program's migrations, and its indexed defaults, in the existing records. */
import type { Definition, StoredDefinition } from "../format/definition.js";
import { entryOf, isChecking, isMigrating } from "../format/migration-states.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type Context, exceedsQuota, type TextTransaction } from "../records/context/context.js";
import { putMarkers } from "../records/context/markers.js";
import { upgradeRecords } from "../records/writes/writes.js";
import { type Build, runBuild } from "./builds.js";
import { editDefinition, withEntry } from "./definition-edits.js";
import { deleteCheckKeys, withEndedCheck } from "./dropped-keys.js";
import { codeOf, listOf } from "./sweep.js";

/**
 * Runs the sweep of the program's version if its state is "building", and makes it "ready".
 * @throws CollectionError with examples if records cannot be migrated; the next call resumes there
 */
export async function migrate(
  context: Context,
  stored: StoredDefinition,
  { onProgress, ...options }: BuildOptions,
): Promise<StoredDefinition> {
  const { layout } = context;
  const { version } = context.codec;
  if (entryOf(stored, version)?.state !== "building") return stored;
  const id = `${version}`;
  const build: Build = {
    key: layout.buildKey(id),
    name: "(migrations)",
    isBuilding: (now) =>
      entryOf(now.stored, version)?.state === "building" && !hasNewDefaults(now.stored, stored),
    step: (tx, keys, definition) => migrateStep(context, tx, keys, definition),
  };
  const run = (): Promise<Problem[]> => runBuild(context, build, options, onProgress);
  const problems = await run().catch(async (error: unknown) => {
    const check = entryOf(stored, version)?.check;
    if (check === undefined || !exceedsQuota(error)) throw error;
    await deleteCheckKeys(context, check.id, options);
    return run();
  });
  if (problems[0] !== undefined) {
    const message = `the migration of ${layout.name} is incomplete. Correct it, or open the collection with build: false and replace or delete records such as these:${listOf(problems)}`;
    throw new CollectionError(codeOf(problems[0]), message);
  }
  const next = await editDefinition(context, options, (old, tx) => {
    if (!build.isBuilding(old)) return old.stored;
    return withFinished(context, tx, old.stored);
  });
  // If another program has added a default meanwhile, the sweep has to begin again.
  return migrate(context, next, { ...options, onProgress });
}

function withFinished(
  { layout, codec: { version } }: Context,
  tx: TextTransaction,
  old: StoredDefinition,
): StoredDefinition {
  const { migrations = [], hasMarkers } = old;
  const kept = migrations.filter((one) => !isChecking(one) || one.id !== `${version}`);
  // Without markers, every record has now had the unfinished migrations of earlier versions too.
  const finished = kept.filter(
    (one) =>
      one.version === version ||
      (one.version < version && !hasMarkers && !isChecking(one) && isMigrating(old, one.version)),
  );
  let next: StoredDefinition = { ...old, migrations: kept };
  for (const one of finished) {
    tx.delete(layout.buildKey(one.id));
    next = withEntry(next, { id: one.id, version: one.version, state: "ready" });
  }
  return migrations.some(({ check }) => check) ? withEndedCheck(next) : next;
}

function hasNewDefaults(now: StoredDefinition, earlier: StoredDefinition): boolean {
  return earlier.indexes.some(({ id, defaults = [] }) =>
    now.indexes.some((one) => one.id === id && (one.defaults?.length ?? 0) > defaults.length),
  );
}

async function migrateStep(
  context: Context,
  tx: TextTransaction,
  keys: readonly string[],
  { stored }: Definition,
): Promise<Problem[]> {
  const { layout, codec } = context;
  const ids = keys.map((key) => key.slice(layout.recordPrefix.length));
  const problems = await upgradeRecords(context, tx, ids);
  // Without migrations, the sweep only stores defaults. A record that cannot take its default must
  // not keep the collection from opening, so it is left for `verify` to report.
  if (codec.version === 0 || problems.length === 0) return [];
  const markerOf = ({ id }: { id: string }): string => layout.markerPrefix(`${codec.version}`) + id;
  // The check found no duplicate, so an older program has taken the value since. The record is
  // marked, to be migrated later.
  if (entryOf(stored, codec.version)?.check !== undefined)
    await putMarkers(
      context,
      tx,
      problems.filter(({ type }) => type === "duplicate").map(markerOf),
    );
  // A problem with a marked record was caused by an older program, and does not stop the migration.
  const markers = await tx.getMany(problems.map(markerOf));
  return problems.filter((_, at) => markers[at] === undefined);
}
