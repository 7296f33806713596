/**
 * Implements `list` with `filter` or `onError`. A page ends only at its limit or at the end of the
 * range, and its cursor names its own last record, so it tells nothing about a record that the
 * filter hides.
 *
 * A page shows one instant. Most pages fit a single read. Any other is read again from its start, in
 * a snapshot, which keeps only the matches and ends at the call's deadline.
 */
import { withTimeLeft } from "@titan/kv-common";
import { captureContext } from "@titan/platform";
import type { Page } from "../../model/api.js";
import { READ_BYTES, RECORD_OVERHEAD } from "../context/bounded-reads.js";
import { type TextTransaction, yieldToEventLoop } from "../context/context.js";
import { timersOf } from "../context/origin.js";
import { compareIn } from "../plans/merged-plans.js";
import type { FindPending } from "../plans/pending-entries.js";
import { cursorAt, type Querying, type QueryPlan } from "../plans/query-plan.js";
import { settleRows } from "./outdated-rows.js";
import {
  begin,
  DEFAULT_LIMIT,
  LARGEST_PAGE,
  PAGE_BYTES,
  pageReader,
  pageTooLarge,
  readPart,
  SETTLE_ATTEMPTS,
} from "./page-reads.js";
import { MAX_ROWS } from "./query-entries.js";
import { type Row, type Rows, SKIPPED, select } from "./query-rows.js";

type Failure = { readonly position: string; readonly error: Error };
type Report = (failures: Failure[]) => Promise<void>;

export async function listSelected(querying: Querying, given: QueryPlan): Promise<Page<unknown>> {
  const { context, target } = querying;
  const { onError } = given;
  const inContext = onError && captureContext();
  let reportedUpTo: string | undefined;
  // A page may be read again, but passes each record to `onError` only once.
  const reportTo = async (handler: QueryPlan["onError"], failures: Failure[]): Promise<void> => {
    for (const { position, error } of failures.splice(0)) {
      if (reportedUpTo !== undefined && compareIn(given, reportedUpTo, position) >= 0) continue;
      reportedUpTo = position;
      await handler?.(error);
    }
  };
  const page = await querying.scope.inOrder((scope, invoke) => {
    // `onError` may write. So it runs outside the page's snapshot, and does not hold back the later
    // calls of the caller's transaction.
    const handler = (error: Error): unknown =>
      inContext?.(() => invoke(async () => await onError?.(error)));
    const plan = onError ? { ...given, onError: handler } : given;
    const report: Report = (failures) => reportTo(handler, failures);
    return readMatches({ context, scope, target }, plan, report);
  });
  if (page.failures.length > 0) await reportTo(onError, page.failures);
  return { items: page.items, cursor: page.last && cursorAt(target, given, page.last) };
}

async function readMatches(querying: Querying, plan: QueryPlan, report: Report): Promise<Matches> {
  const { context, scope, target } = querying;
  const { limit = DEFAULT_LIMIT, options } = plan;
  const read = pageReader(context, scope, target);
  const startMs = timersOf(context).monotonicMs();
  const part = (after: string | undefined, size: number): Promise<Rows> =>
    read(plan, { after, limit: size, kind: "part", isLarge: true });
  for (const size of 4 * limit < MAX_ROWS ? [4 * limit, MAX_ROWS] : [MAX_ROWS]) {
    const matches = new Matches(querying, plan);
    const first = await part(plan.after, size);
    if (matches.add(first)) return matches;
    // In the caller's transaction, all reads show the same instant.
    if (scope.isShared) return matches.fill(first.last, (at) => part(at, LARGEST_PAGE), report);
  }
  const inSnapshot = (attempt: number, findPending?: FindPending): Promise<Matches> => {
    const work = async (tx: TextTransaction): Promise<Matches> => {
      const reading = await begin(context, tx, target, plan, findPending);
      const matches = new Matches(querying, plan);
      const next = async (after: string | undefined): Promise<Rows> => {
        const found = await readPart(reading, after, LARGEST_PAGE, READ_BYTES);
        if ((await settleRows(querying, plan, found.rows)) || attempt === SETTLE_ATTEMPTS)
          return found;
        matches.isValid = false;
        return { rows: [], last: undefined };
      };
      return matches.fill(plan.after, next, report);
    };
    const { timeoutMs } = options;
    if (timeoutMs === undefined) return scope.snapshot(work, options);
    const leftMs = Math.max(1, Math.ceil(startMs + timeoutMs - timersOf(context).monotonicMs()));
    return scope.snapshot(work, withTimeLeft(options, timeoutMs, leftMs));
  };
  for (let attempt = 0; ; attempt++) {
    const matches = await target.whenCurrent(scope, plan, (find) => inSnapshot(attempt, find));
    if (matches.isValid) return matches;
  }
}

/** Collects one page from consecutive parts of the range. */
class Matches {
  readonly items: unknown[] = [];
  /** The unreadable records that have not been reported. None lies after the cursor. */
  readonly failures: Failure[] = [];
  /** The position of the last item, if the page is full and another may follow. */
  last: string | undefined;
  /** False if a generated value has moved a record, so that the page has to be read again. */
  isValid = true;
  readonly #querying: Querying;
  readonly #plan: QueryPlan;
  readonly #errors: Error[] = [];
  #bytes = 0;

  constructor(querying: Querying, plan: QueryPlan) {
    this.#querying = querying;
    this.#plan = plan;
  }

  /** @returns whether the page is complete */
  add({ rows, last }: Rows): boolean {
    const { limit = DEFAULT_LIMIT } = this.#plan;
    for (const [at, row] of rows.entries()) {
      const record = this.#select(row, this.failures);
      if (record === SKIPPED) continue;
      if (this.#bytes >= PAGE_BYTES) throw pageTooLarge(this.items.length);
      this.#bytes += row.text.length + RECORD_OVERHEAD;
      if (this.items.push(record) < limit) continue;
      // A further match may be far away, so it is sought only if the rest of the range is at hand.
      const later: Failure[] = [];
      const isMatch = (one: Row): boolean => this.#select(one, later) !== SKIPPED;
      if (last !== undefined || rows.slice(at + 1).some(isMatch)) this.last = row.position;
      else this.failures.push(...later);
      return true;
    }
    return last === undefined;
  }

  async fill(
    start: string | undefined,
    next: (after: string | undefined) => Promise<Rows>,
    report: Report,
  ): Promise<this> {
    for (let after = start; ; await yieldToEventLoop()) {
      const part = await next(after);
      if (this.add(part)) return this;
      if (this.failures.length >= MAX_ROWS) await report(this.failures);
      after = part.last;
    }
  }

  #select(row: Row, failures: Failure[]): unknown {
    const record = select(this.#querying.context, this.#plan, row, this.#errors);
    const error = this.#errors.pop();
    if (error !== undefined) failures.push({ position: row.position, error });
    return record;
  }
}
