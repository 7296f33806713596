/** Corrupts single bytes of files on disk. */
import { open, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

/**
 * Flips one bit of `text` in each file below `directory` that contains it. @returns the number of
 * files damaged
 */
export async function damage(directory: string, text: string): Promise<number> {
  let damaged = 0;
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const at = (await readFile(path)).indexOf(text);
    if (at < 0) continue;
    const file = await open(path, "r+");
    const byte = Buffer.alloc(1);
    await file.read(byte, 0, 1, at);
    byte[0] = (byte[0] ?? 0) ^ 1;
    await file.write(byte, 0, 1, at);
    await file.close();
    damaged += 1;
  }
  return damaged;
}
