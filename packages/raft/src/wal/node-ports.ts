/** The ports of a real machine. */

import {
  type DirectoryRef,
  NodeProcessTable,
  NodeFileSystem as SharedNodeFileSystem,
  SystemClock,
  SystemRandom,
} from "@titan/platform";
import type { FileSystem, WalPorts } from "./ports.js";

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
    processes: new NodeProcessTable(),
  };
}
