/** Tries migrations on all records before any is stored, so that a faulty one changes nothing. */
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, IndexLayout } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError, isCollectionError } from "../model/errors.js";
import { STEP_BYTES } from "../records/bounded-reads.js";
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
  const own = last.stored.migrations?.find(({ version }) => version === codec.version);
  if (own?.state === "ready") return;
  // A checkpoint shows that the check has passed.
  if (own && (await store.get(layout.buildKey(own.id), options)) !== undefined) return;
  const added = declared
    .filter((index) => definitions.find(last, index) === undefined)
    .map((index) => new IndexLayout(layout, { ...index, id: index.name, state: "building" }));
  const owners = new Map<string, string>();
  let bytes = 0;
  const check = (data: unknown, id: string): void => {
    for (const index of [...last.indexes, ...added]) {
      const entries = index.entriesOf(data, id);
      for (const entry of index.stored.unique ? entries : []) {
        const owner = owners.get(entry) ?? id;
        if (owner !== id) throw index.duplicate(entry, id, owner);
        // Duplicates among the further values are left to the migration itself.
        if ((bytes += entry.length + id.length + 64) < STEP_BYTES) owners.set(entry, id);
      }
    }
  };
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> =>
    (await readLeniently(tx, keys)).flatMap((text, at): Problem[] => {
      const storedKey = keys[at] as string;
      const [id, data] = [storedKey.slice(layout.recordPrefix.length), dataOf(text)];
      try {
        if (data !== undefined) check(codec.migrate(data, id)?.data ?? data, id);
        return [];
      } catch (error) {
        if (!isCollectionError(error)) throw error;
        return [problemOf(context, id, error)];
      }
    });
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
  const message = `the migration of ${layout.name} has not begun. Correct it, or open the collection without it and correct records such as these:${listOf(examples)}`;
  throw new CollectionError(codeOf(examples[0]), message);
}
