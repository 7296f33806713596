/** Rewrites the links of a Markdown file for a place other than the repository. */
import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import { readProject } from "../project.mjs";
import { ROOT } from "../toolchain.mjs";

/** The address of the repository's files. npm shows READMEs elsewhere, so they link by it. */
export const REPOSITORY_FILES = `${readProject().url}/blob/main/`;

/** Code, which is kept, or a link's label and target. */
const CODE_OR_LINK = /^ *```[^]*?^ *```|`[^`]*`|(!?\[(?:`[^`]*`|[^[\]`])*\])\(([^)\s]+)\)/gm;

/**
 * Replaces each link to a file of the repository, and fails if that file does not exist.
 * @param {string} markdown
 * @param {string} source its path from the repository's root
 * @param {(link: { label: string, target: string, anchor: string }) => string} rewrite
 *   gets the label with its brackets, the target's path from the root, and the anchor with its `#`
 */
export function rewriteLinks(markdown, source, rewrite) {
  return markdown.replaceAll(CODE_OR_LINK, (original, label, address) => {
    const link = address?.replace(REPOSITORY_FILES, "/");
    if (link === undefined || /^([a-z]+:|#)/.test(link)) return original;
    const [path, anchor = ""] = link.split(/(?=#)/);
    const target = posix.join(path.startsWith("/") ? "." : posix.dirname(source), path);
    if (!existsSync(join(ROOT, decodeURI(target)))) throw new Error(`${source}: dead link ${link}`);
    return rewrite({ label, target, anchor });
  });
}
