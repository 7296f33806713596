/**
 * Deletes the records of a query in steps. A step lists keys outside its transaction, so inserts cause
 * no conflicts. Within it, each record is read and deleted only if it still matches.
 */
import { classifyError } from "@titan/kv-common";
import { dataOf } from "../format/layout.js";
import { CollectionError, messageOf } from "../model/errors.js";
import { BoundedReader, LARGEST_STEP, STEP_BYTES } from "./bounded-reads.js";
import { nextTurn, readDefinition, readLeniently, type TextTransaction } from "./context.js";
import { DeletionOrder } from "./deletion-order.js";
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
  /** How many of the given records the step has decided. */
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
  // An empty string, as from a search box, is before every other and begins it.
  const narrows = (name: string): boolean =>
    !["limit", "prefix", query?.gte === null && "gte"].includes(name) &&
    (name.startsWith("lt") || query?.[name as keyof AnyQuery] !== "");
  if (plan.base === "" && !given.some(narrows))
    throw new TypeError("deleteMany() requires a condition; to delete all records, use clear()");
  if (plan.after !== undefined) throw new TypeError("deleteMany() takes no cursor");
  return deleteInSteps(querying, writer, plan);
}

export async function deleteInSteps(
  querying: Querying,
  writer: RecordWriter,
  plan: QueryPlan,
): Promise<number> {
  const deletion = new Deletion(querying, plan);
  try {
    return await deletion.run(writer);
  } catch (cause) {
    const { written } = deletion;
    if (written === 0 || querying.scope.isShared) throw cause;
    const rest = Number.isFinite(plan.limit)
      ? `, of which at most ${Number(plan.limit) - written} are left`
      : "";
    const message = `the deletion failed after it had deleted at least ${written} records: ${messageOf(cause)}. Repeat the call to delete the rest${rest}`;
    throw new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
  } finally {
    await deletion.order.end();
  }
}

class Deletion {
  written = 0;
  readonly order: DeletionOrder;
  readonly #querying: Querying;
  readonly #plan: QueryPlan;
  readonly #reader = new BoundedReader();
  #source!: Source;
  #size = LARGEST_STEP;

  constructor(querying: Querying, plan: QueryPlan) {
    this.#querying = querying;
    this.#plan = plan;
    // With a limit, only the listing tells which records are meant.
    const canDecide = !querying.scope.isShared && !Number.isFinite(plan.limit);
    const decide = canDecide ? (ids: string[]) => this.#delete(ids, []) : undefined;
    this.order = new DeletionOrder(querying.context, decide, querying.scope.isShared);
  }

  async run(writer: RecordWriter): Promise<number> {
    const [querying, plan] = [this.#querying, this.#plan];
    const { context, scope, target } = querying;
    const { options, limit = Number.POSITIVE_INFINITY } = plan;
    // An independent call may come from within one of those writes.
    const earlier = scope.isShared || options.independent === true ? undefined : writer.settled();
    // In the caller's transaction, a single step lets a failure change nothing.
    const largest = scope.isShared ? Number.POSITIVE_INFINITY : LARGEST_STEP;
    const count = plan.mayRepeat || isSelective(plan) ? largest : Math.min(largest, limit);
    const list = (after?: string): Promise<Listed[]> =>
      scope.scan(storedRange(this.#source, after, count), options, !target.index);
    const unread: Error[] = [];
    let next: Promise<Listed[]> | undefined;
    const step = async (listed: Listed[], isFirst: boolean): Promise<void> => {
      const positions = listed.map(({ key }) => key.slice(this.#source.start.length));
      if (isFirst) await checkBounds(querying, plan, [positions[0], positions.at(-1)], true);
      // The next step is listed during the current one, which saves a cluster its round trips.
      next = listed.length === count && !scope.isShared ? list(positions.at(-1)) : undefined;
      next?.catch(() => undefined);
      await this.#delete(target.index ? listed.map(({ value }) => value) : positions, unread);
      if (next === undefined || this.written === limit) this.order.isComplete = true;
    };
    await this.order.step(async () => {
      await earlier;
      // `onError` may write, so it runs between steps.
      const onError = plan.onError && ((error: Error): unknown => unread.push(error));
      const index = await target.whenCurrent(scope, { ...plan, onError }, async () => {
        const definition = await scope.get(context.layout.definitionKey, options);
        return readyIndex(context, context.definitions.parse(definition), target);
      });
      this.#source = { context, plan, index, start: index?.prefix ?? context.layout.recordPrefix };
      await step(await list(), true);
    });
    while (!this.order.isComplete) {
      await report(plan, unread);
      await nextTurn();
      const listed = (await next) ?? [];
      await this.order.step(() => step(listed, false));
    }
    await report(plan, unread);
    return this.written;
  }

  /** Deletes those of the records that match, in as many transactions as their sizes need. */
  async #delete(all: readonly string[], unread: Error[]): Promise<void> {
    const { scope } = this.#querying;
    const { options, limit = Number.POSITIVE_INFINITY } = this.#plan;
    let at = 0;
    // Even without records, a step confirms that the index still exists.
    do {
      const ids = scope.isShared ? all : all.slice(at, at + this.#size);
      const wanted = { ids, limit: limit - this.written, order: this.order };
      const work = (tx: TextTransaction): Promise<Step> =>
        scope.exclusively(tx, (own) =>
          deleteStep(this.#querying, this.#source, own, this.#reader, wanted),
        );
      try {
        const { examined, deleted, errors } = await scope.transaction(work, options);
        at += examined;
        this.written += deleted;
        for (const error of errors) unread.push(error);
        this.#size = Math.min(this.#size + (this.#size >> 2) + 1, LARGEST_STEP);
      } catch (error) {
        this.#size = ids.length >> 1;
        if (this.#size === 0 || scope.isShared || classifyError(error).kind !== "too-large")
          throw error;
      }
    } while (at < all.length && this.written < limit);
  }
}

async function deleteStep(
  { scope, target }: Querying,
  { context, plan, index, start }: Source,
  tx: TextTransaction,
  reader: BoundedReader,
  { ids, limit, order }: { ids: readonly string[]; limit: number; order: DeletionOrder },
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
  const matchesRange = (text: string, id: string): boolean =>
    (index?.entriesOfStored(dataOf(text), id) ?? [start + id]).some((key) =>
      isInRange(plan, key.slice(start.length)),
    );
  const [matches, errors] = [[] as { id: string }[], [] as Error[]];
  const decided = new Set<string>();
  for (const [at, text] of texts.entries()) {
    const id = ids[at] as string;
    if (matches.length === limit) break;
    if (text === undefined || decided.has(id) || !matchesRange(text, id)) continue;
    decided.add(id);
    if (order.spares(id, text)) continue;
    if (isSelective(plan) && select(context, plan, { text, id }, errors) === SKIPPED) continue;
    matches.push({ id });
  }
  if (matches.length > 0) await writeRecords(context, tx, matches);
  return { examined: texts.length, deleted: matches.length, errors };
}
