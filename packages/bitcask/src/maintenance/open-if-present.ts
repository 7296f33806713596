import { posixCode } from "@titan/platform";
import type { FileHandle, FileSystem } from "../ports.js";
import { withoutBadBlocks } from "./unreadable-blocks.js";

/** Opens a file for reading; `undefined` when it is not there, or was removed this moment. */
export async function openIfPresent(
  fileSystem: FileSystem,
  path: string,
): Promise<FileHandle | undefined> {
  try {
    return withoutBadBlocks(await fileSystem.open(path, "read"));
  } catch (error) {
    if (posixCode(error) === "ENOENT") return undefined;
    throw error;
  }
}
