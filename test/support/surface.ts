/** Lists the public declarations of a built library as text, in an order that keeps diffs small. */
import ts from "typescript";
import { exportsOf, isInternal, loadProgram } from "./entry-points.mjs";

const NOTICE = "// Generated from the declarations by `npm run docs`. Do not edit.";
const printer = ts.createPrinter({ removeComments: true, newLine: ts.NewLineKind.LineFeed });

function isPublic(member: ts.ClassElement): boolean {
  if (member.name !== undefined && ts.isPrivateIdentifier(member.name)) return false;
  return !isInternal(member) && !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Private);
}

function withoutHiddenMembers(node: ts.Node): ts.Node {
  if (!ts.isClassDeclaration(node)) return node;
  const { modifiers, name, typeParameters, heritageClauses, members } = node;
  const shown = members.filter(isPublic);
  return ts.factory.createClassDeclaration(modifiers, name, typeParameters, heritageClauses, shown);
}

/** The bundler numbers the declarations that share a name, in no stable order. */
function withoutNumbers(text: string): string {
  return text.replaceAll(/\$\d+/g, "");
}

function print(node: ts.Node): string {
  const text = printer.printNode(
    ts.EmitHint.Unspecified,
    withoutHiddenMembers(node),
    node.getSourceFile(),
  );
  const statement = ts.isVariableDeclaration(node) ? `const ${text};` : text;
  return withoutNumbers(statement)
    .replace(/^declare /, "")
    .replaceAll("    ", "  ");
}

/** The symbols of the package that a symbol's public declarations mention. */
function mentionedBy(
  symbol: ts.Symbol,
  resolve: (name: ts.Node) => ts.Symbol | undefined,
): ts.Symbol[] {
  const found: ts.Symbol[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isClassElement(node) && !isPublic(node)) return;
    const named = ts.isIdentifier(node) ? resolve(node) : undefined;
    if (named?.declarations?.some(isTopLevel)) found.push(named);
    ts.forEachChild(node, visit);
  };
  symbol.declarations?.forEach(visit);
  return found;
}

function isTopLevel(node: ts.Node): boolean {
  return (
    ts.isVariableDeclaration(node) || (node.parent !== undefined && ts.isSourceFile(node.parent))
  );
}

/**
 * Each export is declared under the first entry point that has it. It is only named under the others,
 * if another package declares it, or with `namesOnly`. Base types and the like come last.
 */
export function surfaceOf(
  entries: readonly { name: string; types: string }[],
  { namesOnly }: { namesOnly: boolean },
): string {
  const program = loadProgram(entries.map(({ types }) => types));
  const checker = program.getTypeChecker();
  const printed = new Set<string>();
  const reached = new Set<ts.Symbol>();
  const resolve = (symbol: ts.Symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const declare = (symbol: ts.Symbol) => (symbol.declarations ?? []).map(print).join("\n");
  const describe = (symbol: ts.Symbol): string => {
    const target = resolve(symbol);
    const declaration = declare(target);
    const name = withoutNumbers(target.name);
    if (declaration === "" || namesOnly) return `export { ${symbol.name} };`;
    const exported = `export { ${name === symbol.name ? name : `${name} as ${symbol.name}`} };`;
    if (printed.has(declaration)) return exported;
    printed.add(declaration);
    reached.add(target);
    return name === symbol.name ? declaration : `${declaration}\n${exported}`;
  };
  const sections = entries.map(({ name, types }) => {
    const symbols = exportsOf(program, types).toSorted((a, b) => (a.name < b.name ? -1 : 1));
    return `// ${name}\n\n${symbols.map(describe).join("\n")}`;
  });
  const symbolAt = (name: ts.Node) => {
    const symbol = checker.getSymbolAtLocation(name);
    return symbol && resolve(symbol);
  };
  // The set grows during the loop.
  for (const symbol of reached) for (const one of mentionedBy(symbol, symbolAt)) reached.add(one);
  const others = [...new Set(Array.from(reached, declare))].filter((text) => !printed.has(text));
  if (others.length > 0) sections.push(`// Not exported\n\n${others.toSorted().join("\n")}`);
  return `${[NOTICE, ...sections].join("\n\n")}\n`;
}
