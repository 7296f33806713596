/** Turns the node's settings into options of its shards' stores. */
import { brotliCodec, deflateCodec } from "@titan/bitcask";
import type { DataKeys } from "../encryption/data-keys.js";
import type { ShardOptions } from "../shard/shard-options.js";
import type { Settings } from "./settings.js";

const CODECS = { deflate: deflateCodec, brotli: brotliCodec };

export function shardOptionsOf(settings: Settings, keys: DataKeys | undefined): ShardOptions {
  const { compression } = settings;
  // All stores that get this `cacheGroup` share one budget.
  const cache = { valueCacheBytes: settings.cacheBytes, cacheGroup: {} };
  return {
    dataFileMaxBytes: settings.dataFileBytes,
    store: {
      ...cache,
      encryption: keys?.storeEncryption,
      compression: compression === "none" ? undefined : { codec: CODECS[compression]() },
      mergeDeadFraction: settings.mergeDeadFraction,
      mergeDeadBytes: settings.mergeDeadBytes,
      mergeBytesPerSecond: settings.mergeBytesPerSecond,
    },
    maxOpenFiles: settings.maxOpenFiles,
  };
}
