export {
  type CallOptions,
  classifyError,
  type KeyValueStore,
  REMOVE,
  type TitanStore,
} from "@titan/kv-common";
export { BitcaskError, type BitcaskErrorCode, isBitcaskError } from "../model/errors.js";
export type {
  SharedReadOptions,
  SharedScanOptions,
  SharedSnapshot,
} from "./api/reads.js";
export type { SharedBitcask } from "./api/shared-bitcask.js";
export type {
  CreateSharedView,
  OpenShared,
  Shared as SharedFamily,
  SharedBytes,
} from "./api/signatures.js";
export { openShared } from "./open-shared.js";
export type { SharedOptions } from "./settings.js";
