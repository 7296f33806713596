/** Wraps the snapshot of a live function, so that each key and range is noted as far as it was read. */
import {
  COUNT,
  FETCH,
  type FetchedPage,
  type Key,
  type SelectingRequest,
  type TransactionRange,
} from "@titan/kv-common";
import { compareKeys } from "../../format/key-values.js";
import { type TextTransaction, textOf } from "../context/context.js";
import { endOf } from "../plans/merged-plans.js";
import type { Reads } from "./read-sets.js";

/** A scan that has not reached the end of its range. */
interface Scan {
  readonly range: TransactionRange;
  /** The last key that it has yielded. */
  last: Key | undefined;
}

export class NotedReads {
  readonly tx: TextTransaction;
  readonly #reads: Reads;
  readonly #scans = new Set<Scan>();
  #hasEnded = false;

  constructor(snapshot: TextTransaction, reads: Reads) {
    this.#reads = reads;
    this.tx = this.#wrap(snapshot);
  }

  /** Notes the scans that the function has left unfinished. Later reads are not noted. */
  end(): void {
    for (const scan of this.#scans) this.#endScan(scan);
    this.#hasEnded = true;
  }

  #wrap(tx: TextTransaction): TextTransaction {
    const noted = <R>(keys: readonly Key[], result: R): R => {
      if (!this.#hasEnded) for (const key of keys) this.#reads.addKey(textOf(key));
      return result;
    };
    return {
      ...tx,
      view: (options: never) => this.#wrap(tx.view(options) as TextTransaction) as never,
      get: (key) => noted([key], tx.get(key)),
      getEntry: (key) => noted([key], tx.getEntry(key)),
      getMany: (keys) => noted(keys, tx.getMany(keys)),
      entries: (range = {}) => this.#entries(tx, range),
      [COUNT]: async (range) => {
        this.#noteRange(range, undefined);
        return tx[COUNT]?.(range);
      },
      [FETCH]: async (request) => {
        const page = await tx[FETCH]?.(request);
        if (page !== undefined && !this.#hasEnded) this.#notePage(request, page);
        return page;
      },
    };
  }

  async *#entries(
    tx: TextTransaction,
    range: TransactionRange,
  ): ReturnType<TextTransaction["entries"]> {
    const scan: Scan = { range, last: undefined };
    let count = 0;
    this.#scans.add(scan);
    try {
      for await (const entry of tx.entries(range)) {
        scan.last = entry.key;
        count += 1;
        yield entry;
      }
      if (count !== range.limit) scan.last = undefined;
    } catch (error) {
      scan.last = undefined;
      throw error;
    } finally {
      this.#endScan(scan);
    }
  }

  #endScan(scan: Scan): void {
    if (this.#scans.delete(scan)) this.#noteRange(scan.range, scan.last && textOf(scan.last));
  }

  #notePage(
    { keys, range, selection, fetchPrefix }: SelectingRequest,
    { rows, next }: FetchedPage,
  ): void {
    const reads = this.#reads;
    const { parts, match } = selection;
    for (const key of keys) reads.addKey(key);
    if (fetchPrefix !== undefined) for (const { value } of rows) reads.addKey(fetchPrefix + value);
    const tailOf = (key: string): string => {
      const isOwn = ({ head, from, to }: (typeof parts)[number]): boolean =>
        key.startsWith(head) &&
        compareKeys(head + from, key) <= 0 &&
        compareKeys(key, head + to) < 0;
      return key.slice(parts.find(isOwn)?.head.length);
    };
    const lastKey = next === undefined ? undefined : rows.at(-1)?.key;
    const tail = lastKey === undefined ? undefined : tailOf(lastKey);
    for (const { head, from, to } of parts) {
      const part = { gte: head + from, lt: head + to, reverse: range.reverse };
      this.#noteRange(part, tail === undefined ? undefined : head + tail);
    }
    if (next === undefined) return;
    // Beyond the page, only the loss of the next match matters, since the page may then be the last.
    const nextTail = tailOf(next);
    for (const key of match === "all" ? parts.map(({ head }) => head + nextTail) : [next])
      reads.addSpan(key, `${key}\0`, "deletions");
  }

  /** Notes the part of a range up to the key `cut` in the order of its scan, or all of it. */
  #noteRange(range: TransactionRange, cut: string | undefined): void {
    if (this.#hasEnded) return;
    const [gt, gte, lt, lte, prefix] = [range.gt, range.gte, range.lt, range.lte, range.prefix].map(
      (bound) => bound && textOf(bound),
    );
    const lows = [gt && `${gt}\0`, gte, prefix, range.reverse ? cut : undefined];
    const highs = [
      lte && `${lte}\0`,
      lt,
      prefix && endOf(prefix),
      range.reverse ? undefined : cut && `${cut}\0`,
    ];
    const sorted = (bounds: (string | undefined)[]): string[] =>
      bounds.flatMap((bound) => bound || []).sort(compareKeys);
    this.#reads.addSpan(sorted(lows).at(-1) ?? "", sorted(highs)[0] ?? "\u{10ffff}");
  }
}
