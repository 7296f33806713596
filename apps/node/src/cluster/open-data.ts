/** Opens a node's data: the log, which keeps other processes out, and the directory, which is held. */
import { HeldDirectory, syncNames } from "@titan/platform";
import type { RaftWal } from "@titan/raft/wal";
import type { Logger } from "../logger.js";
import type { StorePorts } from "../store-ports.js";
import { NodeDirectory } from "./join/node-identity.js";
import { openLog } from "./open-log.js";

export interface NodeData {
  /** Absolute. */
  readonly path: string;
  readonly directory: NodeDirectory;
  readonly log: RaftWal;
  /** Files below the path are those of this very directory: another one may get its path. */
  readonly ports: StorePorts;
  readonly close: () => Promise<void>;
}

/**
 * @param maxEntryBytes of the largest command
 * @throws NodeError, RaftWalError
 */
export async function openData(
  dataDir: string,
  maxEntryBytes: number,
  { ports, logger }: { readonly ports: StorePorts; readonly logger: Logger },
): Promise<NodeData> {
  const path = ports.fileSystem.resolve?.(dataDir) ?? dataDir;
  const unlocked = new NodeDirectory(ports.fileSystem, path);
  // What cannot be used is left as it is: the log would make its own files there.
  await unlocked.read();
  const log = await openLog(unlocked, maxEntryBytes, { ports, logger });
  try {
    if (!(await syncNames(ports.fileSystem, path))) {
      logger.warn(
        { dataDir: path },
        "the file system of the data directory cannot be asked to make the names of files durable: where it does not do so by " +
          "itself, a power cut may take new files with the writes in them. Crashes of the process alone lose nothing",
      );
    }
    const held = new HeldDirectory(ports.fileSystem, path);
    const { fileSystem } = held;
    const close = () => log.close().finally(() => held.release());
    const directory = new NodeDirectory(fileSystem, path);
    return { path, directory, log, ports: { ...ports, fileSystem }, close };
  } catch (error) {
    await log.close();
    throw error;
  }
}
