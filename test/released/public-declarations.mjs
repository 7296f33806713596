/**
 * Extracts the public part of a package's type declarations, so that two releases can be compared.
 * It removes comments, private members, and the unique symbols that would make each copy's types
 * incompatible. Unions of error codes and events are widened, because later releases may add to
 * them.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";

/** Folders of the published packages. */
export const FOLDERS = [
  "packages/bitcask",
  "packages/raft",
  "packages/ring",
  "packages/proto",
  "packages/versions",
  "packages/client",
  "packages/collections",
  "apps/node",
];

/** @returns the text of each declaration file, by its path within `checkout` */
export function publicDeclarations(checkout) {
  const files = {};
  for (const folder of FOLDERS) {
    const { name } = JSON.parse(readFileSync(join(checkout, folder, "package.json"), "utf8"));
    for (const entry of readdirSync(join(checkout, folder, "dist"), { recursive: true })) {
      if (!/\.d\.c?ts$/.test(entry)) continue;
      const path = [folder, "dist", ...entry.split(/[\\/]/)].join("/");
      files[path] = publicPart(readFileSync(join(checkout, path), "utf8"), name);
    }
  }
  return files;
}

/**
 * Matches the interfaces that list the SDK's calls. Adding calls is compatible: a program compiles
 * against only one version, so its client and its ports always have the same list.
 */
const CALL_LISTS = /^(interface (TitanClient|UnaryCalls)\b[^\n]*\{\n)([^]*?)^\}/gm;
const MEMBER = /^ {4}(?:readonly )?(\w+).*\n(?: {4}\W.*\n)*/gm;

/**
 * Removes from `today` the calls that `released` did not have. The remaining calls are compared in
 * full.
 */
export function withoutNewCalls(today, released) {
  const lists = [...Object.values(released).join("\n").matchAll(CALL_LISTS)];
  const known = new Set(
    lists.flatMap(([, , list, body]) =>
      [...body.matchAll(MEMBER)].map(([, name]) => `${list}.${name}`),
    ),
  );
  const narrow = (_, head, list, body) =>
    `${head}${body.replace(MEMBER, (text, name) => (known.has(`${list}.${name}`) ? text : ""))}}`;
  return Object.fromEntries(
    Object.entries(today).map(([path, text]) => [path, text.replace(CALL_LISTS, narrow)]),
  );
}

function isHidden(member) {
  const { name, modifiers = [] } = member;
  if (modifiers.some(({ kind }) => kind === ts.SyntaxKind.PrivateKeyword)) return true;
  if (name === undefined) return false;
  // Hide members keyed by an unexported unique symbol, but keep those such as
  // `Symbol.asyncIterator`.
  const isMark = ts.isComputedPropertyName(name) && ts.isIdentifier(name.expression);
  return isMark || ts.isPrivateIdentifier(name);
}

/**
 * Returns the public part of one declaration file.
 * @param packageName branded types are replaced by this package's current ones, since they have no
 *   structure to compare
 */
function publicPart(text, packageName) {
  const file = ts.createSourceFile("x.d.ts", text, ts.ScriptTarget.Latest, true);
  const { factory } = ts;
  const withType = (alias, type) =>
    factory.updateTypeAliasDeclaration(
      alias,
      alias.modifiers,
      alias.name,
      alias.typeParameters,
      type,
    );
  const publicClass = (node) => {
    const members = node.members.flatMap((member) => {
      if (!isHidden(member)) return [member];
      // Keep a private constructor, since callers can tell that it is private, but drop its
      // parameters.
      return ts.isConstructorDeclaration(member)
        ? [factory.updateConstructorDeclaration(member, member.modifiers, [], undefined)]
        : [];
    });
    const { modifiers, name, typeParameters, heritageClauses } = node;
    return factory.updateClassDeclaration(
      node,
      modifiers,
      name,
      typeParameters,
      heritageClauses,
      members,
    );
  };
  const publicAlias = (node) => {
    if (ts.isUnionTypeNode(node.type)) {
      const string = factory.createKeywordTypeNode(ts.SyntaxKind.StringKeyword);
      if (node.name.text.endsWith("Code")) return withType(node, string);
      const type = factory.createPropertySignature(undefined, "type", undefined, string);
      if (node.name.text.endsWith("Event") && node.typeParameters === undefined)
        return withType(node, factory.createTypeLiteralNode([type]));
    }
    if (!/\[brand\]/.test(node.type.getText(file))) return node;
    const from = factory.createLiteralTypeNode(factory.createStringLiteral(packageName));
    const parameters = node.typeParameters?.map(({ name }) =>
      factory.createTypeReferenceNode(name),
    );
    return withType(node, factory.createImportTypeNode(from, undefined, node.name, parameters));
  };
  const transformer = (context) => {
    const visit = (node) => {
      if (ts.isClassDeclaration(node)) return publicClass(node);
      if (ts.isTypeAliasDeclaration(node)) return publicAlias(node);
      return ts.visitEachChild(node, visit, context);
    };
    return (root) => ts.visitNode(root, visit);
  };
  const { transformed } = ts.transform(file, [transformer]);
  return ts.createPrinter({ removeComments: true }).printFile(transformed[0]);
}
