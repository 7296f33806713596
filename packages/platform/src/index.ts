export { NONCE_BYTES, seal, TAG_BYTES, unseal } from "./aes-gcm.js";
export {
  isBytes,
  isError,
  isOutOfDescriptors,
  isRangeError,
  posixCode,
  reasonOf,
} from "./any-realm.js";
export { bindContext, captureContext, type InContext } from "./async-context.js";
export { type BackoffBounds, backoffMs, equalJitterMs, fullJitterMs } from "./backoff.js";
export { ByteReader, ByteWriter, MalformedBytes, writeU32 } from "./bytes.js";
export { ChurnMap, ChurnSet } from "./churn-map.js";
export { closeAfter } from "./close-after.js";
export { DirectoryInUse, DirectoryLock } from "./directory/directory-lock.js";
export { findDisplacement } from "./directory/directory-watch.js";
export { HeldDirectory } from "./directory/held-directory.js";
export { escapeControls } from "./escape-controls.js";
export {
  counted,
  DURATION_UNITS,
  formatCount,
  formatDuration,
  formatSize,
  parseQuantity,
  SIZE_UNITS,
} from "./format.js";
export { parseGoBoolean, parseGoDuration, splitGoFlag } from "./go-flags.js";
export { allowPingsWhileDraining } from "./http2-drain.js";
export { isRecord } from "./is-record.js";
export { withLineFeeds } from "./line-ends.js";
export { guardListener, guardRejection, warnOfFailure } from "./listeners.js";
export {
  enclosingAttempts,
  endOfCallback,
  isCallOfLiveFunction,
  isInsideCallback,
  isInsideLiveFunction,
  LIVE_GUARD,
  liveAttempt,
  markAsLive,
  outsideTransactions,
  resumeInCallback,
  resumerOf,
  runCallback,
  type Settled,
} from "./nesting.js";
export { GroupFileSystem, NodeFileSystem } from "./node/node-file-system.js";
export { NodeProcessTable } from "./node/process-table.js";
export { hostOfNode } from "./node-host.js";
export {
  checkOptions,
  misnamedOptionCheck,
  type OptionNames,
  refuseUnknownNames,
  unknownOption,
  unsupportedOptionCheck,
} from "./option-names.js";
export { NEAR_MS, PageGrowth } from "./page-growth.js";
export type {
  BasicClock,
  BasicFileHandle,
  BasicFileStat,
  BasicFileSystem,
  Clock,
  DirectoryGuard,
  DirectoryHolder,
  DirectoryRef,
  FileHandle,
  FileStat,
  FileSystem,
  Liveness,
  OpenMode,
  ProcessIdentity,
  ProcessTable,
  Random,
  Uptime,
} from "./ports.js";
export { randomBytes, randomHex } from "./random-values.js";
export { ReceiveWindows } from "./receive-windows.js";
export { existingPart, reasonWithoutPath } from "./secret-file.js";
export { isAbortSignal, onAbort, throwIfAborted } from "./shared-abort.js";
export { SystemClock, SystemRandom } from "./system/clock-and-random.js";
export { availableBytes, isHeldOpen, isUnableToSync, syncNames } from "./system/disk-limits.js";
export { AddressPool, freeAddress, freeAddresses } from "./system/free-addresses.js";
export { memoryLimit } from "./system/memory-limit.js";
export { bootId, isInContainer } from "./system/process-identity.js";
export {
  createSyncedFile,
  readSmallFile,
  replaceFile,
  unlinkIfPresent,
} from "./system/small-file.js";
export { monotonicMs, nextTick, pause, schedule, yieldToEventLoop } from "./system/timers.js";
export { varintBytes, writeVarint } from "./varint.js";
export {
  Deadline,
  onTimeoutOrAbort,
  sleep,
  type Timers,
  unlessAborted,
  waitFor,
  within,
} from "./waiting.js";
export { zipf } from "./zipf.js";
