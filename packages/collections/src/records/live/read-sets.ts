/**
 * Tracks which keys each live query of a collection has read, and notifies the affected queries when a
 * key changes. A query's current result, its *page*, depends on the collection's definition, on the
 * records in the page, on a range of *positions* (encoded sort keys in an index), and on markers.
 *
 * A *marker* is a key that flags a record whose index entries may be out of date, because a program
 * with an older definition wrote it. Its *reason* is the part of that key which says what needs
 * updating.
 *
 * Only keys are examined, so large or undecodable values elsewhere in the collection have no effect.
 */
import { SpanTree, type TextSpan } from "@titan/kv-common";
import { SEPARATOR } from "../../format/key-values.js";
import type { Layout } from "../../format/layout.js";
import type { QueryPlan } from "../plans/query-plan.js";

/** The most changed record IDs tracked during one read. Beyond that, the query is always invalidated. */
const MAX_CHANGES_DURING_READ = 10_000;
const PRIMARY = "";

/** A live query, with the callbacks by which it is notified of changes. */
export interface Dependent {
  /** `undefined` for a query by primary key. */
  readonly indexName: string | undefined;
  readonly plan: QueryPlan;
  invalidate(): void;
  onRangeChange(position: string, isPut: boolean): void;
  /** Called when a marker changes. The flagged record could belong at any position of an index. */
  onMarker(reason: string): void;
}

export class ReadSets {
  readonly #layout: Layout;
  /** The IDs of the records on each query's page. */
  readonly #pages = new Map<Dependent, ReadonlySet<string>>();
  readonly #byRecord = new Map<string, Set<Dependent>>();
  readonly #byRange = new SpanTree<Dependent>();
  /** The IDs of the records that have changed since each running read began. */
  readonly #duringRead = new Map<Dependent, Set<string>>();
  /** The marker reasons that were reported since a record last changed. See `#onMarker`. */
  readonly #markers = new Map<string, "reported" | "deferred">();

  constructor(layout: Layout) {
    this.#layout = layout;
  }

  add(query: Dependent): void {
    this.#pages.set(query, new Set());
    this.#byRange.add(spanOf(query), query);
  }

  delete(query: Dependent): void {
    this.endRead(query, []);
    this.#pages.delete(query);
    this.#byRange.delete(spanOf(query), query);
  }

  invalidateAll(): void {
    for (const query of this.#pages.keys()) query.invalidate();
  }

  beginRead(query: Dependent): void {
    // The range of a query by primary key already covers its records.
    if (query.indexName !== undefined) this.#duringRead.set(query, new Set());
  }

  /** @param ids the records on the new page */
  endRead(query: Dependent, ids: readonly string[]): void {
    const before = this.#pages.get(query);
    if (before === undefined || query.indexName === undefined) return;
    const changed = this.#duringRead.get(query);
    this.#duringRead.delete(query);
    const after = new Set(ids);
    this.#pages.set(query, after);
    for (const id of before) {
      if (after.has(id)) continue;
      const queries = this.#byRecord.get(id);
      queries?.delete(query);
      if (queries?.size === 0) this.#byRecord.delete(id);
    }
    for (const id of after) {
      if (before.has(id)) continue;
      this.#byRecord.set(id, (this.#byRecord.get(id) ?? new Set<Dependent>()).add(query));
      if (changed?.has(id) === true) query.invalidate();
    }
  }

  onChange(key: string, isPut: boolean): void {
    const { recordPrefix, entryPrefix, definitionKey } = this.#layout;
    if (key.startsWith(recordPrefix)) {
      this.#onRecord(key.slice(recordPrefix.length), isPut);
    } else if (key.startsWith(entryPrefix)) {
      const start = entryPrefix.length + SEPARATOR.length;
      const indexName = key.slice(start, key.indexOf(".", start));
      this.#onPosition(indexName, key.slice(key.indexOf(SEPARATOR, start)), isPut);
    } else if (key === definitionKey) {
      this.invalidateAll();
    } else {
      const markers = this.#layout.markerPrefix("");
      if (!key.startsWith(markers)) return;
      this.#onMarker(key.slice(markers.length, key.indexOf(SEPARATOR, markers.length)));
    }
  }

  #onRecord(id: string, isPut: boolean): void {
    this.#onPosition(PRIMARY, id, isPut);
    for (const query of this.#byRecord.get(id) ?? []) query.invalidate();
    for (const [query, changed] of this.#duringRead) {
      if (changed.size < MAX_CHANGES_DURING_READ) changed.add(id);
      else query.invalidate();
    }
    for (const [reason, state] of this.#markers) {
      if (state === "deferred") this.#reportMarker(reason);
      else this.#markers.delete(reason);
    }
  }

  #onPosition(indexName: string, position: string, isPut: boolean): void {
    for (const queries of this.#byRange.find(sortable(indexName + position))) {
      for (const query of queries) query.onRangeChange(position, isPut);
    }
  }

  /**
   * Notifies the queries of a changed marker, at most once per reason between two record changes. A
   * query's own read can rewrite markers, so notifying every time could loop forever. A repeat is
   * deferred rather than dropped, because a marker's event may arrive before that of its record.
   */
  #onMarker(reason: string): void {
    if (this.#markers.has(reason)) this.#markers.set(reason, "deferred");
    else this.#reportMarker(reason);
  }

  #reportMarker(reason: string): void {
    this.#markers.set(reason, "reported");
    for (const query of this.#pages.keys()) query.onMarker(reason);
  }
}

/**
 * Returns a query's key range, prefixed with its index name. Ranges of different indexes cannot
 * overlap, because a position starts with a separator that sorts before every character of an index
 * name.
 */
function spanOf({ indexName = PRIMARY, plan }: Dependent): TextSpan {
  const from = sortable(indexName + plan.from);
  const to = sortable(indexName + plan.to);
  const prefix = sortable(indexName + plan.prefix);
  const prefixEnd = `${prefix}\uffff`;
  return { from: from > prefix ? from : prefix, to: to < prefixEnd ? to : prefixEnd };
}

/** Moves surrogates after all other code units, so that `<` compares in the order of stored keys. */
function sortable(text: string): string {
  return text.replace(/[\ud800-\uffff]/g, (unit) => {
    const code = unit.charCodeAt(0);
    return String.fromCharCode(code < 0xe000 ? code + 0x2000 : code - 0x800);
  });
}
