/**
 * Reads around bad sectors. One bad sector normally fails the whole read. Here its block reads as
 * zeros instead, so it counts as damage and the rest of the file can be recovered.
 */
import { closeAfter, type FileHandle, type FileSystem, posixCode } from "@titan/platform";

const BLOCK_BYTES = 4096;

type Read = FileHandle["read"];

/** Makes `handle` read unreadable blocks as zeros. */
export function withoutBadBlocks(handle: FileHandle): FileHandle {
  const read: Read = handle.read.bind(handle);
  handle.read = async (into, position) => {
    try {
      return await read(into, position);
    } catch (error) {
      if (posixCode(error) !== "EIO") throw error;
    }
    return readBlocks(read, into, position);
  };
  return handle;
}

async function readBlocks(read: Read, into: Uint8Array, position: number): Promise<number> {
  let at = 0;
  while (at < into.length) {
    // Reads up to the next block boundary, since a block is unreadable as a whole.
    const bytes = BLOCK_BYTES - ((position + at) % BLOCK_BYTES);
    const block = into.subarray(at, at + bytes);
    try {
      const count = await read(block, position + at);
      if (count < block.length) return at + count;
    } catch (error) {
      if (posixCode(error) !== "EIO") throw error;
      block.fill(0);
    }
    at += block.length;
  }
  return at;
}

/** The first `size` bytes of a file, zero-padded; `undefined` when the file is not there. */
export async function readHead(
  fileSystem: FileSystem,
  path: string,
  size: number,
): Promise<Buffer | undefined> {
  const handle = await openIfPresent(fileSystem, path);
  if (handle === undefined) return undefined;
  return closeAfter(handle, async () => {
    const bytes = Buffer.alloc(size);
    await handle.read(bytes, 0);
    return bytes;
  });
}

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
