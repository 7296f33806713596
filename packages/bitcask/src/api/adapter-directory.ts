import { NodeFileSystem } from "@titan/platform";
import { absolutePath, MEMORY } from "../engine/open/directory.js";
import type { BitcaskOptions } from "../model/options.js";

/**
 * Resolves an adapter's path when the adapter is made. It opens its store later, and the working
 * directory may have changed by then.
 */
export function pinDirectory(path: string, options?: Pick<BitcaskOptions, "ports">): string {
  if (path === MEMORY) return path;
  return absolutePath(options?.ports?.fileSystem ?? new NodeFileSystem(), path);
}
