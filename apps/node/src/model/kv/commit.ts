/** The requests of optimistic transactions. */

import type { KeyBounds } from "@titan/kv-common";
import type { WriteOperation } from "./requests.js";

/** A revision of 0 means that the key had no value. */
export interface KeyRead {
  readonly key: Uint8Array;
  readonly revision: number;
}

export interface RangeRead extends KeyBounds {
  readonly entries: readonly KeyRead[];
}

export interface Commit {
  readonly reads: readonly KeyRead[];
  readonly ranges: readonly RangeRead[];
  readonly operations: readonly WriteOperation[];
}

/** Each range must hold exactly those of the keys that lie within it. */
export interface ConsistentRead {
  readonly keys: readonly Uint8Array[];
  readonly ranges: readonly KeyBounds[];
}
