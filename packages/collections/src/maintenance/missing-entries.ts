/**
 * Gives `includeMissing` to a stored index of several fields, in place and while others write.
 *
 * 1. The definition gets the option, and the state "completing". From then on every writer of any
 *    release maintains the entries with a missing value. The other entries stay as they are, so
 *    the index remains unique, and answers the queries that cannot match a missing value.
 * 2. A sweep adds those entries for the existing records. They never collide.
 * 3. The index becomes "ready".
 *
 * The state is not "building", because a process that is still busy with the index's first build
 * would then go on from its own position, and declare the index ready.
 */
import type { Definition, StoredDefinition } from "../format/definition.js";
import { dataOf, IndexLayout, type StoredIndex } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError, messageOf } from "../model/errors.js";
import { versionOf } from "../records/codec/migrating-codec.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context/context.js";
import { type Build, runBuild } from "./builds.js";
import { editDefinition } from "./definition-edits.js";
import { listOf } from "./sweep.js";

/**
 * Completes the index `id` if the program declares the option, or another one has begun to.
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE` with examples; the next call resumes there
 */
export async function addMissingEntries(
  context: Context,
  { id, name }: StoredIndex,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { layout, declared, definitions } = context;
  const isWanted = declared.some((one) => one.name === name && one.includeMissing);
  const mayBegin = ({ stored }: Definition): boolean =>
    isWanted &&
    stored.indexes.some((one) => one.id === id && one.state === "ready" && !one.includeMissing);
  if (mayBegin(definitions.last as Definition)) {
    await editDefinition(context, options, (old, tx) => {
      if (!mayBegin(old)) return old.stored;
      tx.delete(layout.buildKey(id));
      return withState(withChangedEntries(old.stored, id), id, "completing");
    });
  }
  const completing = ({ indexes }: Definition): IndexLayout | undefined =>
    indexes.find(({ stored }) => stored.id === id && stored.state === "completing");
  if (completing(definitions.last as Definition) === undefined) return;
  const build: Build = {
    key: layout.buildKey(id),
    name,
    isBuilding: (definition) => completing(definition) !== undefined,
    step: (tx, keys, definition) =>
      putEntries(context, tx, completing(definition) as IndexLayout, keys),
  };
  const problems = await runBuild(context, build, options, onProgress);
  if (problems.length > 0) {
    const message = `index "${name}" of ${layout.name} cannot include all records with a missing field. Correct or delete records such as these, and call build():${listOf(problems)}`;
    throw new CollectionError("COLLECTION_NOT_INDEXABLE", message, { index: name });
  }
  await editDefinition(context, options, (old, tx) => {
    if (!build.isBuilding(old)) return old.stored;
    tx.delete(build.key);
    return withState(old.stored, id, "ready");
  });
}

function withState(
  old: StoredDefinition,
  id: string,
  state: StoredIndex["state"],
): StoredDefinition {
  const indexes = old.indexes.map(
    (one): StoredIndex => (one.id === id ? { ...one, includeMissing: true, state } : one),
  );
  return { ...old, indexes };
}

/** An unfinished migration may change the new entries, which its check has not seen. */
function withChangedEntries(old: StoredDefinition, id: string): StoredDefinition {
  const migrations = old.migrations?.map(({ check, ...entry }) => ({
    ...entry,
    check: check && { ...check, unchanged: check.unchanged.filter((one) => one !== id) },
  }));
  return { ...old, migrations };
}

async function putEntries(
  { layout }: Context,
  tx: TextTransaction,
  index: IndexLayout,
  keys: readonly string[],
): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const [at, text] of (await readLeniently(tx, keys)).entries()) {
    const storedKey = keys[at] as string;
    const [id, data] = [storedKey.slice(layout.recordPrefix.length), dataOf(text)];
    if (data === undefined) continue;
    const entries = index.entriesOfStored(data, id);
    for (const key of entries) if (index.hasMissingValue(key)) tx.put(key, id);
    // A record that lacks one field was accepted whatever the later ones held.
    const isCurrent = versionOf(data) >= (index.stored.version ?? 0);
    const error = entries.length === 0 && isCurrent ? errorOf(index, data, id) : undefined;
    if (error === undefined) continue;
    const { includeMissing: _, ...before } = index.stored;
    if (errorOf(new IndexLayout(layout, before), data, id) !== undefined) continue;
    const message = `${layout.describe(id)}: ${messageOf(error)}`;
    problems.push({ type: "invalid-record", storedKey, message });
  }
  return problems;
}

function errorOf(index: IndexLayout, data: unknown, id: string): unknown {
  try {
    return void index.entriesOf(data, id);
  } catch (error) {
    return error;
  }
}
