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
    "Most requests under way at once; more are refused with OVERLOADED. Clients with less than an equal share may use another quarter.",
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
  maxClientRequests: setting(
    wholeNumber(0, 1_000_000).default(0),
    "COUNT",
    "Most requests that one client has under way on this node. A client is a user or, without access control, a connection. 0: no limit.",
  ),
  maxClientWatches: setting(
    wholeNumber(0, 1_000_000).default(0),
    "COUNT",
    "Most watches of one client on this node. 0: no limit.",
  ),
  maxClientRate: setting(
    wholeNumber(0, 100_000_000).default(0),
    "COUNT",
    "Most calls per second of one client on this node. 0: no limit.",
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
