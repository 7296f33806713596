/**
 * An index that finds conflicts between commands. Each *owner* in it has a *footprint*: the keys and
 * key ranges (*spans*) that it reads or writes. A key's *name* is its store key as a string.
 */

import { AFTER_ALL_KEYS, SpanTree, type TextSpan } from "@titan/kv-common";
import { ChurnMap } from "@titan/platform";
import { countBefore } from "../../model/collections.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { Footprint, ShardRange } from "../shard-replica.js";
import { storeRange } from "./buffered-store.js";

export type { Footprint };

/** @param isWritten whether either side writes what both use */
type Conflicts<Owner> = (owner: Owner, isWritten: boolean) => boolean;

export function lockName(keyspace: number, key: Uint8Array): string {
  return String.fromCharCode(keyspace >>> 8, keyspace & 0xff) + toMapKey(key);
}

export function spanOf(range: ShardRange): TextSpan {
  const from = lockName(range.keyspace, range.from);
  const { lt } = storeRange(range);
  return { from: range.afterFrom ? `${from}\0` : from, to: lt ? toMapKey(lt) : AFTER_ALL_KEYS };
}

export function covers({ keys, spans }: Footprint, name: string): boolean {
  return keys.has(name) || isInAny(spans, name);
}

/** A query costs a search for each of its keys and spans, and a step for each owner it overlaps. */
export class LockIndex<Owner extends { readonly footprint: Footprint }> {
  readonly #byKey = new ChurnMap<string, Owner[]>();
  readonly #bySpan = new SpanTree<Owner>();
  /** The names in `#byKey`, sorted. This tree is built only when a query first has a span. */
  #names: SpanTree<string> | undefined;

  get isEmpty(): boolean {
    return this.#byKey.size === 0 && this.#bySpan.isEmpty;
  }

  add(owner: Owner): void {
    const { keys, spans } = owner.footprint;
    for (const name of keys.keys()) {
      const owners = this.#byKey.get(name);
      if (owners === undefined) {
        this.#byKey.set(name, [owner]);
        this.#names?.add(spanAt(name), name);
      } else owners.push(owner);
    }
    for (const span of spans) this.#bySpan.add(span, owner);
  }

  /** The owner must have been added. */
  remove(owner: Owner): void {
    const { keys, spans } = owner.footprint;
    for (const name of keys.keys()) {
      const owners = this.#byKey.get(name) ?? [];
      if (owners.length > 1) owners.splice(owners.indexOf(owner), 1);
      else {
        this.#byKey.delete(name);
        this.#names?.delete(spanAt(name), name);
      }
    }
    if (this.#byKey.size === 0) this.#names = undefined;
    for (const span of spans) this.#bySpan.delete(span, owner);
  }

  /** Whether `conflicts` holds for any owner that overlaps `footprint`. */
  some(footprint: Footprint, conflicts: Conflicts<Owner>): boolean {
    if (this.isEmpty) return false;
    const { keys, spans, writesSpans } = footprint;
    for (const [name, writes] of keys) {
      if (this.#someAt(name, writes, conflicts)) return true;
      if (!this.#bySpan.isEmpty && this.#someOver(spanAt(name), writes, conflicts)) return true;
    }
    return spans.some(
      (span) =>
        this.#sortedNames().some(span, (name) => this.#someAt(name, writesSpans, conflicts)) ||
        this.#someOver(span, writesSpans, conflicts),
    );
  }

  #someAt(name: string, writes: boolean, conflicts: Conflicts<Owner>): boolean {
    const owners = this.#byKey.get(name);
    if (owners === undefined) return false;
    return owners.some((one) => conflicts(one, writes || one.footprint.keys.get(name) === true));
  }

  #someOver(span: TextSpan, writes: boolean, conflicts: Conflicts<Owner>): boolean {
    return this.#bySpan.some(span, (one) => conflicts(one, writes || one.footprint.writesSpans));
  }

  #sortedNames(): SpanTree<string> {
    if (this.#names === undefined) {
      this.#names = new SpanTree();
      for (const name of this.#byKey.keys()) this.#names.add(spanAt(name), name);
    }
    return this.#names;
  }
}

function spanAt(name: string): TextSpan {
  return { from: name, to: `${name}\0` };
}

/** Sorts spans and joins those that overlap, as a footprint requires. */
export function joinSpans(spans: readonly TextSpan[]): TextSpan[] {
  const joined: { from: string; to: string }[] = [];
  for (const { from, to } of spans.toSorted((a, b) => (a.from < b.from ? -1 : 1))) {
    if (from >= to) continue;
    const last = joined.at(-1);
    if (last === undefined || last.to < from) joined.push({ from, to });
    else if (last.to < to) last.to = to;
  }
  return joined;
}

function isInAny(spans: readonly TextSpan[], name: string): boolean {
  const span = spans[countBefore(spans, ({ to }) => to <= name)];
  return span !== undefined && span.from <= name;
}
