/** The repository's own files, in a clone or in an unpacked archive. */
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Looks only at the root, because an archive may have been unpacked inside another repository.
 * @param {string} root
 */
export function isClone(root) {
  return existsSync(join(root, ".git"));
}

/**
 * The patterns of a folder's .gitignore, for paths from the root in which a folder ends with "/".
 * It reads the forms that this repository uses: names, `*`, and slashes.
 * @param {string} root
 * @param {string} folder
 */
function ignoredIn(root, folder) {
  const file = join(root, folder, ".gitignore");
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, "utf8").split(/\r?\n/);
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => {
      const start = /\/./.test(line) ? `^${folder}` : "(^|/)";
      const name = line.replace(/^\//, "").replaceAll(".", "\\.").replaceAll("*", "[^/]*");
      return new RegExp(`${start}${name}/?$`);
    });
}

/**
 * @param {string} root
 * @param {string} folder
 * @param {RegExp[]} inherited
 * @returns {string[]}
 */
function walk(root, folder, inherited) {
  const ignored = [...inherited, ...ignoredIn(root, folder)];
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}`;
    if (ignored.some((pattern) => pattern.test(path))) return [];
    return entry.isDirectory() ? walk(root, path, ignored) : [path];
  });
}

/**
 * The sorted paths of the tracked files or, without git, of those that git would not ignore.
 * @param {string} root
 * @returns {string[]}
 */
export function listFiles(root) {
  if (!isClone(root)) return walk(root, "", []).toSorted();
  return execFileSync("git", ["ls-files", "-z"], { cwd: root, encoding: "utf8" })
    .split("\0")
    .filter((file) => file !== "" && existsSync(join(root, file)));
}

/**
 * The path and text of each of those files, except for links and binary files.
 * @param {string} root
 * @returns {[string, string][]}
 */
export function readTextFiles(root) {
  return listFiles(root)
    .filter((file) => lstatSync(join(root, file)).isFile())
    .map((file) => [file, readFileSync(join(root, file), "utf8")])
    .filter(([, text]) => !text.includes("\0"));
}
