/** The ports of a real machine. */

import {
  type DirectoryRef,
  NodeProcessTable,
  NodeFileSystem as SharedNodeFileSystem,
  SystemClock,
  SystemRandom,
} from "@titan/platform";
import type { FileSystem, ProcessIdentity, WalPorts } from "./ports.js";

/** This machine's disk. The type shows only the log's port, so a subclass need not offer more. */
export interface NodeFileSystem extends FileSystem {
  resolve(path: string): string;
  holdDirectory(directory: string): DirectoryRef | undefined;
}
export const NodeFileSystem: new () => NodeFileSystem = SharedNodeFileSystem;

/** The disk, clock, randomness and processes of this machine. */
export function nodePorts(): WalPorts {
  return {
    fileSystem: new NodeFileSystem(),
    clock: new SystemClock(),
    random: new SystemRandom(),
    processes: new LogProcesses(),
  };
}

/**
 * Leaves the namespace out of start tokens. Releases without directory guards compare the form
 * `boot/ticks`, and would take a lock with any other form for that of a dead process.
 */
class LogProcesses extends NodeProcessTable {
  override self(): ProcessIdentity {
    const self = super.self();
    const [boot, , ticks] = self.startToken.split("/");
    return { ...self, startToken: ticks === undefined ? "" : `${boot}/${ticks}` };
  }
}
