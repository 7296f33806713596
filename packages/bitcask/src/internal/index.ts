/** For Titan's server and tests only. It is no part of the API, and may change in any release. */

export type { Probed } from "@titan/kv-common";
export { PREFETCH } from "../api/bitcask.js";
export { resizeCacheGroup } from "../engine/read/cache-budget.js";
export { MIN_INDEX_MEMORY_BYTES } from "../model/index-memory.js";
export { type InternalOptions, withInternalOptions } from "../model/options.js";
export { probeIndex } from "./probes.js";
