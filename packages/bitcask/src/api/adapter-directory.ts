/** Adapters open their store later than they are made, when the working directory may have changed. */
import { existsSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { isInMemory } from "../engine/open/directory.js";
import type { BitcaskOptions } from "../model/options.js";

/** @returns a function that gives the directory which `path` names now, at each opening */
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
