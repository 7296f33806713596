export type { AnyClient, KeyvTitanOptions } from "./keyv-titan.js";
export { KeyvTitan, type KeyvTitanEntry, type KeyvTitanOpts } from "./keyv-titan.js";
