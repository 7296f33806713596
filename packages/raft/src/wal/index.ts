/** The write-ahead log that all groups of a process share, and tools to inspect one. */

export type { DirectoryGuard, DirectoryHolder, DirectoryRef, Liveness } from "@titan/platform";
export type { AppendReceipt } from "./append-queue.js";
export type { DamagedRegion, DamageReport, LostEntries } from "./damage.js";
export { describeDamage } from "./damage.js";
export type { RaftWalErrorCode, RaftWalErrorInit, WalOutcome } from "./errors.js";
export { isRaftWalError, RaftWalError } from "./errors.js";
export type { CollectReport, PinnedSegment } from "./garbage-collector.js";
export type { GroupUpdate } from "./group-update.js";
export type { CommandPorts } from "./inspect/command-line.js";
export { runWalCommand } from "./inspect/command-line.js";
export type { DumpedRecord, VerifyReport } from "./inspect/inspect-log.js";
export { dumpWal, verifyWal } from "./inspect/inspect-log.js";
export type { GroupBytes } from "./live-bytes.js";
export { NodeFileSystem, nodePorts } from "./node-ports.js";
export type { AppendMeasure, RaftWalOptions, WalObserver, WriteStall } from "./options.js";
export type {
  Clock,
  FileHandle,
  FileStat,
  FileSystem,
  OpenMode,
  ProcessIdentity,
  ProcessTable,
  Random,
  WalPorts,
} from "./ports.js";
export type { WalStats } from "./raft-wal.js";
export { RaftWal } from "./raft-wal.js";
export type { WalRecord } from "./record.js";
export type { RecoveryReport } from "./recovery/recovery.js";
