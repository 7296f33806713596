/** Finds the exported names that a release's manual and examples show. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { exportsOf, loadProgram, readLibraries } from "../support/entry-points.mjs";
import { isOfPrivatePackage } from "../support/manual-examples.js";

/** The pages on internals and formats are for contributors. */
const PAGE =
  /^(docs\/(?!internals|formats).*\.md|((packages|apps)\/[^/]+\/|examples\/.*)?README\.md)$/;
const CODE = /^```[jt]s\n.*?^```|`[^`\n]+`/gms;
const EXAMPLE = /^examples\/(?!test\/|scripts\/).*\.[cm]?[jt]sx?$/;
const IMPORT = /\bimport [^;]*from "@titan\//g;

/** Each export of a checkout as its entry point and name, read from the sources or from the build. */
export function readExports(root: string, from: "source" | "types"): [string, string][] {
  const entries = readLibraries(root).flatMap((library) => library.entries);
  const program = loadProgram(entries.map((entry) => entry[from]));
  return entries.flatMap((entry) =>
    exportsOf(program, entry[from]).map(({ name }): [string, string] => [entry.name, name]),
  );
}

/** A name that the manual shows counts for every entry point that exports it. */
export function readShownExports(root: string, files: readonly string[]): [string, string][] {
  const find = (file: string, pattern: RegExp) =>
    readFileSync(join(root, file), "utf8").match(pattern) ?? [];
  const code = files.flatMap((file) => {
    if (PAGE.test(file) && !isOfPrivatePackage(root, file)) return find(file, CODE);
    return EXAMPLE.test(file) ? find(file, IMPORT) : [];
  });
  const words = new Set(code.join(" ").match(/[\w$]+/g));
  return readExports(root, "source").filter(([, name]) => words.has(name));
}
