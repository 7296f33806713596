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

function print(node: ts.Node): string {
  const text = printer.printNode(
    ts.EmitHint.Unspecified,
    withoutHiddenMembers(node),
    node.getSourceFile(),
  );
  const statement = ts.isVariableDeclaration(node) ? `const ${text};` : text;
  return statement.replace(/^declare /, "").replaceAll("    ", "  ");
}

/**
 * Each export is declared under the first entry point that has it. It is only named under the others,
 * if another package declares it, or with `namesOnly`.
 */
export function surfaceOf(
  entries: readonly { name: string; types: string }[],
  { namesOnly }: { namesOnly: boolean },
): string {
  const program = loadProgram(entries.map(({ types }) => types));
  const checker = program.getTypeChecker();
  const printed = new Set<string>();
  const describe = (symbol: ts.Symbol): string => {
    const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    const text = (target.declarations ?? []).map(print).join("\n");
    // The bundler numbers the declarations that share a name, in no stable order.
    const [declaration = "", name] = [text, target.name].map((one) => one.replaceAll(/\$\d+/g, ""));
    if (declaration === "" || namesOnly) return `export { ${symbol.name} };`;
    const exported = `export { ${name === symbol.name ? name : `${name} as ${symbol.name}`} };`;
    if (printed.has(declaration)) return exported;
    printed.add(declaration);
    return name === symbol.name ? declaration : `${declaration}\n${exported}`;
  };
  const sections = entries.map(({ name, types }) => {
    const symbols = exportsOf(program, types).toSorted((a, b) => (a.name < b.name ? -1 : 1));
    return `// ${name}\n\n${symbols.map(describe).join("\n")}`;
  });
  return `${[NOTICE, ...sections].join("\n\n")}\n`;
}
