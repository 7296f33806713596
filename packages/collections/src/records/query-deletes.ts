/**
 * Deletes the records of a query in steps. A step lists keys outside its transaction, so inserts cause
 * no conflicts. Within it, each record is read and deleted only if it still matches.
 */
import { classifyError } from "@titan/kv-common";
import { dataOf, type IndexLayout } from "../format/layout.js";
import { CollectionError, messageOf } from "../model/errors.js";
import { BoundedReader, LARGEST_STEP, STEP_BYTES } from "./bounded-reads.js";
import { nextTurn, readDefinition, readLeniently, type TextTransaction } from "./context.js";
import { checkBounds, type Querying } from "./query-bounds.js";
import { type AnyQuery, BOUNDS, isInRange, planQuery, type QueryPlan } from "./query-plan.js";
import {
  isSelective,
  readyIndex,
  report,
  SKIPPED,
  type Source,
  select,
  storedRange,
} from "./query-rows.js";
import type { RecordWriter } from "./record-writer.js";
import type { Listed } from "./scopes.js";
import { writeRecords } from "./writes.js";

interface Step {
  /** How many of the listed records the step has decided. */
  readonly examined: number;
  readonly deleted: number;
  readonly errors: Error[];
}

/** A condition that is `undefined` by mistake must not widen a deletion. */
export async function deleteMatches(
  querying: Querying,
  writer: RecordWriter,
  query: AnyQuery | undefined,
): Promise<number> {
  const plan = planQuery(querying.target, query, "deleteMany()");
  const given = [...BOUNDS, "filter", "limit", "prefix"].filter((name) => name in (query ?? {}));
  const missing = given.find((name) => query?.[name as keyof AnyQuery] === undefined);
  if (missing !== undefined) throw new TypeError(`${missing} of deleteMany() is undefined`);
  if (plan.base === "" && given.every((name) => name === "prefix"))
    throw new TypeError("deleteMany() requires a condition; to delete all records, use clear()");
  if (plan.after !== undefined) throw new TypeError("deleteMany() takes no cursor");
  return deleteInSteps(querying, writer, plan);
}

export async function deleteInSteps(
  querying: Querying,
  writer: RecordWriter,
  plan: QueryPlan,
): Promise<number> {
  const { context, scope, target } = querying;
  const { options, limit = Number.POSITIVE_INFINITY } = plan;
  // An independent call may come from within one of those writes.
  if (!scope.isShared && options.independent !== true) await writer.settled();
  const index = await target.whenCurrent(scope, options, async () => {
    const definition = await scope.get(context.layout.definitionKey, options);
    return readyIndex(context, context.definitions.parse(definition), target);
  });
  const source = { context, plan, index, start: index?.prefix ?? context.layout.recordPrefix };
  const reader = new BoundedReader();
  // In the caller's transaction, a single step lets a failure change nothing.
  const largest = scope.isShared ? Number.POSITIVE_INFINITY : LARGEST_STEP;
  let [written, size, after]: [number, number, string | undefined] = [0, largest, undefined];
  const list = (from: string | undefined, count: number): Promise<Listed[]> =>
    scope.scan(storedRange(source, from, count), options, !index);
  // The next step is listed during the current one, which saves a cluster its round trips.
  let ahead: { after: string | undefined; count: number; listed: Promise<Listed[]> } | undefined;
  for (; ; await nextTurn()) {
    const count = plan.mayRepeat || isSelective(plan) ? size : Math.min(size, limit - written);
    let ids: string[] = [];
    try {
      const listed: Listed[] = await (ahead?.count === count && ahead.after === after
        ? ahead.listed
        : list(after, count));
      const positions = listed.map(({ key }) => key.slice(source.start.length));
      if (after === undefined) await checkBounds(querying, plan, [positions[0], positions.at(-1)]);
      ids = index ? listed.map(({ value }) => value) : positions;
      if (ids.length === LARGEST_STEP && !scope.isShared) {
        ahead = { after: positions.at(-1), count, listed: list(positions.at(-1), count) };
        ahead.listed.catch(() => undefined);
      }
      const work = (tx: TextTransaction): Promise<Step> =>
        scope.exclusively(tx, (own) =>
          deleteStep(querying, source, own, reader, { ids, limit: limit - written }),
        );
      const { examined, deleted, errors } = await scope.transaction(work, options);
      written += deleted;
      await report(plan, errors);
      if (written === limit || (examined === ids.length && examined < count)) return written;
      after = positions[examined - 1];
      size = examined < ids.length ? examined : Math.min(size + (size >> 2) + 1, largest);
    } catch (cause) {
      size = ids.length >> 1;
      if (size > 0 && !scope.isShared && classifyError(cause).kind === "too-large") continue;
      if (written === 0 || scope.isShared) throw cause;
      const rest = plan.limit === undefined ? "" : `, of which at most ${limit - written} are left`;
      const message = `the deletion failed after it had deleted at least ${written} records: ${messageOf(cause)}. Repeat the call to delete the rest${rest}`;
      throw new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
    }
  }
}

async function deleteStep(
  { scope, target }: Querying,
  { context, plan, index, start }: Source,
  tx: TextTransaction,
  reader: BoundedReader,
  { ids, limit }: { ids: readonly string[]; limit: number },
): Promise<Step> {
  const keys = ids.map((id) => context.layout.recordPrefix + id);
  const maxBytes = scope.isShared ? Number.POSITIVE_INFINITY : STEP_BYTES;
  const [definition, texts] = await Promise.all([
    readDefinition(context, tx),
    reader.read(keys, maxBytes, (part) => readLeniently(tx, part)),
  ]);
  // The listing of a dropped index ends early.
  if (readyIndex(context, definition, target)?.prefix !== index?.prefix) {
    const message = `${target.label} was dropped and added again during the deletion`;
    throw new CollectionError("COLLECTION_INDEX_NOT_READY", message);
  }
  const isListed = (one: IndexLayout, text: string, id: string): boolean =>
    one.entriesOfStored(dataOf(text), id).some((key) => isInRange(plan, key.slice(start.length)));
  const [matches, errors] = [[] as { id: string }[], [] as Error[]];
  const decided = new Set<string>();
  for (const [at, text] of texts.entries()) {
    const id = ids[at] as string;
    if (matches.length === limit) break;
    if (text === undefined || decided.has(id) || (index && !isListed(index, text, id))) continue;
    decided.add(id);
    if (isSelective(plan) && select(context, plan, { text, id }, errors) === SKIPPED) continue;
    matches.push({ id });
  }
  if (matches.length > 0) await writeRecords(context, tx, matches);
  return { examined: texts.length, deleted: matches.length, errors };
}
