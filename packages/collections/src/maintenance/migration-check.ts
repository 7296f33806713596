/** Tries migrations on all records before any is stored, so that a faulty one changes nothing. */
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, IndexLayout } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError, isCollectionError } from "../model/errors.js";
import { STEP_BYTES } from "../records/bounded-reads.js";
import { type Entry, readOwners } from "../records/changes.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context.js";
import { problemOf } from "../records/writes.js";
import { codeOf } from "./migrations.js";
import { countKeys, listOf, MAX_EXAMPLES, sweep } from "./sweep.js";

/** @throws CollectionError with examples of the records that the migrations fail on */
export async function checkMigrations(
  context: Context,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { store, layout, codec, declared, definitions } = context;
  const text = codec.version > 0 ? await store.get(layout.definitionKey, options) : undefined;
  if (text === undefined) return;
  const last = definitions.parse(text);
  // Migrations enter the definition only after this check.
  if (last.stored.migrations?.some(({ version }) => version === codec.version)) return;
  const added = declared
    .filter((index) => definitions.find(last, index) === undefined)
    .map((index) => new IndexLayout(layout, { ...index, id: index.name, state: "building" }));
  const owners = new Map<string, string>();
  let bytes = 0;
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> => {
    const [problems, taken]: [Problem[], Entry[]] = [[], []];
    for (const [at, text] of (await readLeniently(tx, keys)).entries()) {
      const [id, data] = [(keys[at] as string).slice(layout.recordPrefix.length), dataOf(text)];
      try {
        const next = data && (codec.migrate(data, id)?.data ?? data);
        for (const index of next ? [...last.indexes, ...added] : []) {
          const entries = index.entriesOf(next, id);
          for (const key of index.stored.unique ? entries : []) {
            const owner = owners.get(key) ?? id;
            if (owner !== id) throw index.duplicate(key, id, owner);
            // Duplicates among the further values are left to the migration itself.
            if ((bytes += key.length + id.length + 64) < STEP_BYTES) owners.set(key, id);
            if (!added.includes(index)) taken.push({ key, id, index });
          }
        }
      } catch (error) {
        if (!isCollectionError(error)) throw error;
        problems.push(problemOf(context, id, error));
      }
    }
    // Records are migrated in steps, so a value must be free before its owner has been migrated.
    const present = await readOwners(context, tx, taken);
    for (const { key, id, index } of taken) {
      const owner = present.get(key) ?? id;
      if (owner !== id) problems.push(problemOf(context, id, index.duplicate(key, id, owner)));
    }
    return problems;
  };
  const prefix = layout.recordPrefix + SEPARATOR;
  const job = { prefix, after: undefined, readOnly: true, options, step };
  const total = onProgress === undefined ? 0 : await countKeys(context, job);
  const examples: Problem[] = [];
  let done = 0;
  for await (const { keys, problems } of sweep(context, job)) {
    if (examples.push(...problems) >= MAX_EXAMPLES) break;
    done += keys.length;
    onProgress?.({ index: "(check)", done, total: Math.max(done, total) });
  }
  if (examples[0] === undefined) return;
  const message = `the migration of ${layout.name} has not begun. If it moves unique values between records, drop their index first. Otherwise correct it, or open the collection without it and without a schema, and correct records such as these:${listOf(examples)}`;
  throw new CollectionError(codeOf(examples[0]), message);
}
