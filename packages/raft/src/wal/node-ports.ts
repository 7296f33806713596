/** The ports of a real machine. */

import {
  type DirectoryRef,
  NodeProcessTable,
  NodeFileSystem as SharedNodeFileSystem,
  SystemClock,
  SystemRandom,
} from "@titan/platform";
import type { FileSystem, ProcessIdentity, WalPorts } from "./ports.js";

/**
 * This machine's file system. The type declares only what the log needs, so that a subclass need
 * not implement more.
 */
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
 * Omits the namespace from start tokens. Releases without directory guards expect the form
 * `boot/ticks`, and would conclude from any other form that the lock's owner is dead.
 */
class LogProcesses extends NodeProcessTable {
  override self(): ProcessIdentity {
    const self = super.self();
    const [boot, , ticks] = self.startToken.split("/");
    return { ...self, startToken: ticks === undefined ? "" : `${boot}/${ticks}` };
  }
}
