/** The programs in the docs, as files that can be compiled and imported. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const EXAMPLES = join(import.meta.dirname, "..");
const PROGRAM = /^```ts\n([^]*?)^```\n(?:\n```text\n([^]*?)^```)?/gm;

/**
 * @param {string} folder made anew in `.snippets`, where the packages can be imported
 * @param {readonly string[]} pages paths from the repository's root
 * @returns each program's file, its place in the docs, and what it promises to print
 */
export function writeDocPrograms(folder, pages) {
  const target = join(EXAMPLES, ".snippets", folder);
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target, { recursive: true });
  return pages.flatMap((page) => {
    const text = readFileSync(join(EXAMPLES, "..", page), "utf8");
    return Array.from(text.matchAll(PROGRAM), ({ 1: code, 2: output, index }) => {
      const place = `${page}:${text.slice(0, index).split("\n").length}`;
      const file = join(target, `${place.replaceAll(/\W/g, "-")}.ts`);
      writeFileSync(file, code.replaceAll('"../examples/', '"../../'));
      return { place, file, output };
    });
  });
}
