export { VersionFormatError } from "./byte-reader.js";
export { decodeContext, decodeVersioned, encodeContext, encodeVersioned } from "./encoding.js";
export { LWW } from "./merges/lww.js";
export type { Observed } from "./merges/observed.js";
export { ORMap } from "./merges/or-map.js";
export { ORSet } from "./merges/or-set.js";
export type { CounterOptions } from "./merges/pn-counter.js";
export { PNCounter } from "./merges/pn-counter.js";
export type { ChangeOptions } from "./merges/tag.js";
export {
  type Actor,
  compareContexts,
  compareDots,
  covers,
  type Dot,
  EMPTY_CONTEXT,
  mergeContexts,
  nextDot,
  type Order,
  type VersionVector,
} from "./version-vector.js";
export {
  compare,
  discard,
  EMPTY,
  merge,
  remove,
  type Sibling,
  type Versioned,
  write,
} from "./versioned.js";
