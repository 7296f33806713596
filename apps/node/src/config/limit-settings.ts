/** How much a node lets clients ask for. */

import { MAX_KEY_BYTES } from "../kv/limits.js";
import { byteSize, duration, MiB, setting, wholeNumber } from "./value-types.js";

/** Scans that the store has open at once at most. */
const MAX_OPEN_VIEWS = 4096;

export const LIMIT_SETTINGS = {
  maxKeyBytes: setting(byteSize(1, MAX_KEY_BYTES).default(MAX_KEY_BYTES), "SIZE", "Largest key."),
  maxValueBytes: setting(byteSize(1, 64 * MiB).default(MiB), "SIZE", "Largest value."),
  maxBatchBytes: setting(
    byteSize(1, 64 * MiB).default(2 * MiB),
    "SIZE",
    "Largest batch or transaction, keys and values together.",
  ),
  maxBatchOperations: setting(
    wholeNumber(1, 100_000).default(10_000),
    "COUNT",
    "Most operations and comparisons in a batch or transaction.",
  ),
  maxResponseBytes: setting(
    byteSize(1024, 256 * MiB).default(4 * MiB),
    "SIZE",
    "Most bytes that the gets of one transaction may return.",
  ),
  maxConcurrentRequests: setting(
    wholeNumber(1, 1_000_000).default(4096),
    "COUNT",
    "Most requests under way at once; more are refused with OVERLOADED.",
  ),
  maxConcurrentScans: setting(
    wholeNumber(1, MAX_OPEN_VIEWS).default(64),
    "COUNT",
    "Most scans under way at once.",
  ),
  maxRequestBytes: setting(
    byteSize(1, 4096 * MiB).default(256 * MiB),
    "SIZE",
    "Most bytes of keys and values of all writes under way at once.",
  ),
  maxKeyMemory: setting(
    byteSize(MiB, 1024 ** 4).optional(),
    "SIZE",
    "Memory that keys may take; values are on disk. With more, writes that add keys are refused with INDEX_FULL. [default: half of the machine's memory, or of the container's]",
  ),
  maxStreamsPerConnection: setting(
    wholeNumber(1, 100_000).default(2048),
    "COUNT",
    "Most calls under way on one connection; a client's further calls wait in the client.",
  ),
  scanPageBytes: setting(
    byteSize(1, 64 * MiB).default(64 * 1024),
    "SIZE",
    "A page of a scan ends when it has so many bytes.",
  ),
  scanPageKeys: setting(
    wholeNumber(1, 100_000).default(1000),
    "COUNT",
    "A page of a scan ends after so many keys.",
  ),
  requestTimeout: setting(
    duration(1, 3_600_000).default(10_000),
    "TIME",
    "Longest time for a request whose client names no deadline: then it is refused.",
  ),
};
