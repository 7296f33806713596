import type { KvLimits } from "../../src/model/kv/limits.js";

/** Limits that are small enough for a test to reach. */
export const SMALL_LIMITS: KvLimits = {
  keyBytes: 64,
  valueBytes: 256,
  batchBytes: 1024,
  batchOperations: 10,
  responseBytes: 1024,
  scanPageBytes: 512,
  scanPageKeys: 4,
};

/** Generous limits, for tests that are not about limits. */
export const KV_LIMITS: KvLimits = {
  keyBytes: 1024,
  valueBytes: 1024 * 1024,
  batchBytes: 4 * 1024 * 1024,
  batchOperations: 1_000,
  responseBytes: 4 * 1024 * 1024,
  scanPageBytes: 64 * 1024,
  scanPageKeys: 100,
};
