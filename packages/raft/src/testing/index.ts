/** Conformance suites and stand-ins, for implementations of this package's ports and for tests. */

export type {
  Clock as ExtendedClock,
  FileHandle as ExtendedFileHandle,
  FileStat as ExtendedFileStat,
  FileSystem as ExtendedFileSystem,
  Liveness as ProcessLiveness,
  Uptime as ClockUptime,
} from "@titan/platform";
export type {
  ClockSubject as ExtendedClockSubject,
  FailedSyncPages,
  FileSurvival,
  FileSystemSubject as ExtendedFileSystemSubject,
  MemoryFile as BaseMemoryFile,
  Suite as ConformanceSuite,
} from "@titan/platform/testing";
export {
  type BasicClockSubject as ClockSubject,
  type BasicFileSystemSubject as FileSystemSubject,
  basicFileSystemConformance as fileSystemConformance,
  basicRandomConformance as randomConformance,
  type Choose,
  clockConformance,
  type RegisterTest,
  VirtualClock,
} from "@titan/platform/testing";
export type { DiskFile, MemoryFile } from "./memory-disk.js";
export { DiskError, MemoryDisk } from "./memory-disk.js";
export type { DiskFate, DiskOperation, MemoryFileSystemOptions } from "./memory-file-system.js";
export { MemoryFileSystem } from "./memory-file-system.js";
export { SeededRandom } from "./seeded-random.js";
export { type StateMachineSubject, stateMachineConformance } from "./state-machine-conformance.js";
export { type TransportSubject, transportConformance } from "./transport-conformance.js";
