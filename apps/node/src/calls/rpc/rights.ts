/** The permissions of one user, against which access rules check a request. */

import type { KeySpan } from "@titan/kv-common";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import { ALL_KEYSPACES, type Grant, isAdminRole, type Role } from "../../model/map/access-state.js";
import { toKeySpan } from "../../routing/scan-range.js";

/** The keys of one keyspace on which a user has each permission. */
export type KeyRights = Readonly<Record<Grant["permission"], KeySet>>;

/** The combined permissions of a user's roles. */
export class Rights {
  readonly roles: readonly Role[];
  readonly isAdmin: boolean;
  readonly hasGrants: boolean;
  /** Whether some key of some keyspace may be read. */
  readonly mayRead: boolean;
  readonly #named = new Map<string, KeyRights>();
  readonly #others: KeyRights;

  constructor(roles: readonly Role[]) {
    const grants = roles.flatMap((role) => role.grants);
    this.roles = roles;
    this.isAdmin = roles.some(isAdminRole);
    this.hasGrants = grants.length > 0;
    this.mayRead = grants.some(({ permission }) => permission !== "write");
    this.#others = keyRights(grants, ALL_KEYSPACES);
    for (const name of new Set(grants.map(({ keyspace }) => keyspace))) {
      this.#named.set(name, keyRights(grants, name));
    }
  }

  in(keyspace: string): KeyRights {
    return this.#named.get(keyspace || DEFAULT_KEYSPACE) ?? this.#others;
  }
}

function keyRights(grants: readonly Grant[], name: string): KeyRights {
  const here = grants.filter(({ keyspace }) => keyspace === name || keyspace === ALL_KEYSPACES);
  const keysWith = (wanted: Grant["permission"]): KeySet =>
    new KeySet(
      here
        .filter(({ permission }) => permission === wanted || permission === "admin")
        .map(({ prefix }) => Buffer.from(prefix, "hex")),
    );
  return { read: keysWith("read"), write: keysWith("write"), admin: keysWith("admin") };
}

const NOTHING = new Uint8Array(0);

/** The keys that begin with any of some prefixes. */
export class KeySet {
  /**
   * The spans are sorted and never touch, so a range is in the set only if it is in one of them.
   */
  readonly #spans: KeySpan[] = [];
  readonly isAll: boolean;

  constructor(prefixes: readonly Uint8Array[]) {
    this.isAll = prefixes.some((prefix) => prefix.length === 0);
    for (const prefix of prefixes.toSorted(compare)) {
      const to = toKeySpan({ prefix, start: NOTHING, end: NOTHING })?.to ?? NOTHING;
      const last = this.#spans.at(-1);
      if (last === undefined || (last.to.length > 0 && compare(last.to, prefix) < 0)) {
        this.#spans.push({ from: prefix, to });
      } else if (!reaches(last, to)) {
        this.#spans[this.#spans.length - 1] = { from: last.from, to };
      }
    }
  }

  get isEmpty(): boolean {
    return this.#spans.length === 0;
  }

  has(key: Uint8Array): boolean {
    if (this.isAll) return true;
    const span = this.#lastUpTo(key);
    return span !== undefined && (span.to.length === 0 || compare(key, span.to) < 0);
  }

  covers({ from, to }: KeySpan): boolean {
    const span = this.#lastUpTo(from);
    return span !== undefined && reaches(span, to);
  }

  /** The last span that begins at `key` or before it. */
  #lastUpTo(key: Uint8Array): KeySpan | undefined {
    let found: KeySpan | undefined;
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const span = this.#spans[middle];
      if (span !== undefined && compare(span.from, key) <= 0) {
        found = span;
        low = middle + 1;
      } else high = middle;
    }
    return found;
  }
}

/** Whether a span extends at least to `end`. An empty end is greater than every key. */
function reaches({ to }: KeySpan, end: Uint8Array): boolean {
  return to.length === 0 || (end.length > 0 && compare(end, to) <= 0);
}

/** As `Buffer.compare`, without a call into native code for the few bytes of a prefix. */
function compare(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at += 1) {
    if (a[at] !== b[at]) return (a[at] ?? 0) - (b[at] ?? 0);
  }
  return a.length - b.length;
}
