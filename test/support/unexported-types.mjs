/**
 * Finds the types that a program can get from a package, but cannot import. With `declaration: true`,
 * it has to name them. A type that it only passes in, or that is only a base type, needs no name.
 */
import ts from "typescript";
import { exportsOf, isInternal, loadProgram } from "./entry-points.mjs";

const NAMED_TYPE =
  ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Enum;

/**
 * The names within a declaration, except in the members that are marked as internal.
 * @param {boolean} isOutput whether values pass from the package to the program. A parameter reverses that.
 */
function namesIn(node, isOutput, names = []) {
  if (ts.isIdentifier(node)) names.push({ name: node, isOutput });
  else if (!isInternal(node)) {
    const isInput = ts.isParameter(node) || ts.isTypeParameterDeclaration(node);
    ts.forEachChild(node, (child) => void namesIn(child, isOutput !== isInput, names));
  }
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
  // The list grows during the loop.
  const reached = [...exported].map((symbol) => ({ symbol, isOutput: true }));
  const missing = new Map();
  for (const { symbol: user, isOutput: isUserOutput } of reached) {
    const names = (user.declarations ?? []).flatMap((node) => namesIn(node, isUserOutput));
    for (const { name, isOutput } of names) {
      if (name.parent.name === name) continue;
      const symbol = resolve(checker.getSymbolAtLocation(name));
      if (symbol?.declarations === undefined || symbol.declarations.some(isGlobal)) continue;
      if (exported.has(symbol)) continue;
      if (!reached.some((one) => one.symbol === symbol && one.isOutput === isOutput))
        reached.push({ symbol, isOutput });
      if (!isOutput || ts.isExpressionWithTypeArguments(name.parent)) continue;
      // A constant behind `typeof` needs no export, but the types that it mentions do.
      const kinds = ts.isTypeQueryNode(ts.findAncestor(name, ts.isTypeNode) ?? name)
        ? ts.SymbolFlags.Class
        : NAMED_TYPE;
      if (symbol.flags & kinds) missing.set(symbol, `${symbol.name}, in ${user.name}`);
    }
  }
  return [...missing.values()];
}
