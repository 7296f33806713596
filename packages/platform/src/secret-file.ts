/**
 * Describes a file that holds a secret. Someone may give the secret itself in place of the path, and
 * the two cannot be told apart by their look. So messages show only what the file system confirms.
 */
import { existsSync } from "node:fs";
import { reasonOf } from "./any-realm.js";
import { HIDDEN } from "./secrets.js";

/** Returns `path` as far as it exists, as in `/etc/titan/(hidden)`. */
export function existingPart(path: string): string {
  if (existsSync(path)) return path;
  let directory = "";
  for (const { index } of path.matchAll(/[\\/]/g)) {
    const deeper = path.slice(0, index + 1);
    if (!existsSync(deeper)) break;
    directory = deeper;
  }
  return directory + HIDDEN;
}

/** Says why a file could not be read, without the rest of the system's message, which has the path. */
export function reasonWithoutPath(error: unknown): string {
  return /^E[A-Z]+: [^,']*/.exec(reasonOf(error))?.[0] ?? "it is not a readable file";
}
