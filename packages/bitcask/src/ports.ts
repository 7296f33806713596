/** The interfaces through which the store reaches the outside world. */
export type {
  Clock,
  FileHandle,
  FileStat,
  FileSystem,
  OpenMode,
  ProcessIdentity,
  ProcessTable,
  Random,
  Uptime,
} from "@titan/platform";
