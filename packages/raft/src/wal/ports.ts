/** The interfaces through which the log reaches the outside world. The store's ports fit them. */
import type { BasicClock, BasicFileSystem, ProcessTable, Random } from "@titan/platform";

export type {
  BasicClock as Clock,
  BasicFileHandle as FileHandle,
  BasicFileStat as FileStat,
  BasicFileSystem as FileSystem,
  OpenMode,
  ProcessIdentity,
  ProcessTable,
  Random,
} from "@titan/platform";

/** Everything a log needs to run. */
export interface WalPorts {
  readonly fileSystem: BasicFileSystem;
  readonly clock: BasicClock;
  readonly random: Random;
  readonly processes: ProcessTable;
}
