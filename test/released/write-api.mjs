/**
 * Writes the declarations of a release, for `released-api.test.ts`: run it once per release whose programs are to go
 * on compiling.
 *
 *     node test/released/write-api.mjs <built checkout of the release> <file to write>
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import ts from "typescript";
import { commandsOf, contractOf } from "./outside.mjs";
import { FOLDERS, publicDeclarations } from "./public-declarations.mjs";

const [checkout = "", target = ""] = process.argv.slice(2).map((path) => resolve(path));

/**
 * Returns a file's exported names: its values, and its types with their number of type parameters.
 */
function namesOf(checker, file) {
  const values = [];
  const types = {};
  for (const symbol of checker.getExportsOfModule(checker.getSymbolAtLocation(file))) {
    const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0;
    const target = isAlias ? checker.getAliasedSymbol(symbol) : symbol;
    if (target.flags & ts.SymbolFlags.Value) values.push(symbol.name);
    const parameters = (target.declarations ?? []).map((one) => one.typeParameters?.length ?? 0);
    if (target.flags & ts.SymbolFlags.Type) types[symbol.name] = Math.max(0, ...parameters);
  }
  return { values, types };
}

const entries = {};
for (const folder of FOLDERS) {
  const { name, exports } = JSON.parse(
    readFileSync(join(checkout, folder, "package.json"), "utf8"),
  );
  const subpaths = Object.entries(exports).filter(([, to]) => to.import?.types !== undefined);
  const pathOf = (to) => join(checkout, folder, to.import.types);
  const program = ts.createProgram({
    rootNames: subpaths.map(([, to]) => pathOf(to)),
    options: { module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ESNext },
  });
  for (const [subpath, to] of subpaths) {
    const path = relative(checkout, pathOf(to)).replace(/\.d\.ts$/, ".js");
    const names = namesOf(program.getTypeChecker(), program.getSourceFile(pathOf(to)));
    entries[name + subpath.slice(1)] = { path, ...names };
  }
}
const content = {
  entries,
  files: publicDeclarations(checkout),
  contract: contractOf(checkout),
  commands: commandsOf(checkout),
};
writeFileSync(target, gzipSync(JSON.stringify(content), { level: 9 }));
