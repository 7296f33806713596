export {
  KeyvBitcask,
  type KeyvBitcaskEntry,
  type KeyvBitcaskOptions,
  type KeyvBitcaskOpts,
} from "./keyv-bitcask.js";
