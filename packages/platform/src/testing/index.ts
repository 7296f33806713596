/** In-memory ports, faults, crashes and conformance suites, for the libraries' test kits. */
export type { RegisterTest, Suite } from "./conformance-case.js";
export type { CrashBounds, CrashChoice, CrashDecision } from "./crash-choice.js";
export { crashChoices, crashCount } from "./crash-choice.js";
export { DirectoryTree } from "./directory-tree.js";
export { EventQueue, type QueuedEvent } from "./event-queue.js";
export { FakeMachine } from "./fake-process-table.js";
export type {
  Fault,
  FaultRule,
  Operation,
  OperationKind,
  OperationRequest,
  Query,
} from "./fault-plan.js";
export { FaultPlan, FileSystemError, isChange, PowerCutError } from "./fault-plan.js";
export type { BasicFileSystemSubject, FileSystemSubject } from "./file-system-conformance.js";
export { basicFileSystemConformance, fileSystemConformance } from "./file-system-conformance.js";
export { ManualClock, VirtualClock } from "./manual-clock.js";
export { MemoryDisk } from "./memory-disk.js";
export { type Choose, type FailedSyncPages, type FileSurvival, MemoryFile } from "./memory-file.js";
export { type Effect, type HandleOwner, MemoryFileHandle } from "./memory-file-handle.js";
export type { MemoryFileSystemOptions, MovableClock } from "./memory-file-system.js";
export { MemoryFileSystem } from "./memory-file-system.js";
export type { BasicClockSubject, ClockSubject, ProcessTableSubject } from "./port-conformance.js";
export {
  basicRandomConformance,
  clockConformance,
  processTableConformance,
  randomConformance,
} from "./port-conformance.js";
export { SECTOR_BYTES } from "./sector-bytes.js";
export { SeededRandom, seedFrom } from "./seeded-random.js";
