/** Build steps that make bundles faster in V8; docs/internals/decisions/0001-toolchain.md has the figures. */
import { readFile } from "node:fs/promises";
import type { Options } from "tsup";
import ts from "typescript";

const TOP_LEVEL_CONSTANT = /^var (?=[A-Z][A-Z\d_]* = |\w+ = class\b)/gm;

/**
 * esbuild turns each top-level `const` into `var`, which V8 loads and checks at every use, whereas
 * it compiles a `const` into the code. This gives the keyword back to classes and to names in
 * capitals, so no variable may have such a name. Source maps are two columns off on those lines.
 */
export const keepConstants: NonNullable<Options["plugins"]>[number] = {
  name: "keep-constants",
  renderChunk: (code) => ({ code: code.replace(TOP_LEVEL_CONSTANT, "const ") }),
};

/**
 * Renames `#name` to the plain property `$name`, which V8 reads faster.
 * @param filter matches source files whose objects no caller gets hold of
 */
export function plainMembers(filter: RegExp): NonNullable<Options["esbuildPlugins"]>[number] {
  return {
    name: "plain-members",
    setup(build) {
      build.onLoad({ filter }, async ({ path }) => ({
        contents: withPlainMembers(path, await readFile(path, "utf8")),
        loader: "ts",
      }));
    },
  };
}

function withPlainMembers(path: string, source: string): string {
  const characters = source.split("");
  const visit = (node: ts.Node): void => {
    const isClass = ts.isHeritageClause(node) && ts.isClassLike(node.parent);
    if (isClass && node.token === ts.SyntaxKind.ExtendsKeyword) {
      throw new Error(`${path}: a subclass could overwrite the renamed members of its base`);
    }
    if (ts.isPrivateIdentifier(node)) characters[node.getStart()] = "$";
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true));
  return characters.join("");
}
