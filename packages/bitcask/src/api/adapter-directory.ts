/**
 * Resolves an adapter's relative path when the adapter is created. The adapter opens its store
 * later, and the working directory may have changed by then.
 */
import { existsSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { isInMemory } from "../engine/open/directory.js";
import type { BitcaskOptions } from "../model/options.js";

/**
 * @returns a function to call at each opening. It returns the directory that `path` refers to now.
 */
export function pinDirectory(
  path: string,
  options: Pick<BitcaskOptions, "ports"> | undefined,
): () => string {
  const fileSystem = options?.ports?.fileSystem;
  if (isAbsolute(path) || fileSystem !== undefined || isInMemory(fileSystem, path))
    return () => path;
  let pinned = resolve(path);
  let wasOpened = false;
  return () => {
    const current = resolve(path);
    // Release 0.2.0 resolved the path at the opening, so its data may be there.
    if (!wasOpened && current !== pinned && existsSync(current)) {
      const message =
        `the working directory has changed since the adapter for ${pinned} was made; ` +
        `it uses ${current}, which exists. Give it an absolute path`;
      process.emitWarning(message, "TitanOptionWarning");
      pinned = current;
    }
    wasOpened = true;
    return current === pinned ? path : pinned;
  };
}
