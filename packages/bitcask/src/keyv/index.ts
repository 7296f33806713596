export {
  KeyvBitcask,
  type KeyvBitcaskOptions,
  type KeyvBitcaskOpts,
} from "./keyv-bitcask.js";
