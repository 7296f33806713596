/** Finds the types that a package's public declarations mention, but that no program can import. */
import ts from "typescript";
import { exportsOf, isInternal, loadProgram } from "./entry-points.mjs";

const NAMED_TYPE =
  ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Enum;

/** The names within a declaration, except in the members that are marked as internal. */
function namesIn(node, names = []) {
  if (ts.isIdentifier(node)) names.push(node);
  else if (!isInternal(node)) ts.forEachChild(node, (child) => void namesIn(child, names));
  return names;
}

function isGlobal(node) {
  return ts.findAncestor(node, ts.isModuleDeclaration)?.name.text === "global";
}

/**
 * @param {readonly string[]} entryFiles the declarations of all entry points, in one module format
 * @returns {string[]} each missing type, and a declaration that mentions it
 */
export function unexportedTypes(entryFiles) {
  const program = loadProgram(entryFiles);
  const checker = program.getTypeChecker();
  const resolve = (symbol) =>
    symbol?.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const exported = new Set(entryFiles.flatMap((path) => exportsOf(program, path)).map(resolve));
  // The set grows during the loop.
  const reached = new Set(exported);
  const missing = new Map();
  for (const user of reached) {
    for (const name of (user.declarations ?? []).flatMap((node) => namesIn(node))) {
      if (name.parent.name === name) continue;
      const symbol = resolve(checker.getSymbolAtLocation(name));
      if (symbol?.declarations === undefined || symbol.declarations.some(isGlobal)) continue;
      reached.add(symbol);
      // A constant behind `typeof` needs no export, but the types that it mentions do.
      const kinds = ts.isTypeQueryNode(ts.findAncestor(name, ts.isTypeNode) ?? name)
        ? ts.SymbolFlags.Class
        : NAMED_TYPE;
      if (symbol.flags & kinds && !exported.has(symbol))
        missing.set(symbol, `${symbol.name}, in ${user.name}`);
    }
  }
  return [...missing.values()];
}
