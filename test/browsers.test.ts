/** The code that browsers load uses only what the oldest browsers in the manual have. */
import { readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join, relative } from "node:path";
import { build, transform } from "esbuild";
import ts from "typescript";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");
const BROWSERS = ["chrome123", "firefox124", "safari17.5"];

const ENTRY_POINTS = [
  "apps/console/src/main.tsx",
  "packages/client/src/fetch/index.ts",
  "packages/client/src/portable/index.ts",
  "packages/client/src/portable/globals.ts",
  "packages/collections/src/index.ts",
  "packages/collections/src/queue/index.ts",
  "packages/ring/src/index.ts",
  "packages/versions/src/index.ts",
];
/** The console is missing, since its build has these browsers as its target. */
const BUILT_FILES = [
  "client/dist/fetch",
  "collections/dist",
  "collections/dist/queue",
  "ring/dist",
  "versions/dist",
].map((directory) => `packages/${directory}/index.js`);

/** TypeScript's libraries with built-ins that one of the browsers lacks. All have `Array.fromAsync`. */
const NEWER_LIBRARY =
  /\/lib\.(es2024\.(arraybuffer|sharedmemory)|es202[5-9]\.|esnext\.(?!array\.))/;
/** Other built-ins that one of them lacks. The web's declarations have no years to go by. */
const NEWER_NAME =
  /\b(Intl\.Segmenter|URL\.parse|ReadableStream\.(from|values)|(Blob|Body|BodyMixin)\.bytes)$/;
/** The fetch client's build takes these from src/portable/globals.ts. */
const REPLACED_IN_CLIENT = /^SymbolConstructor\.(dispose|asyncDispose)$/;

/** Returns Titan's files that contribute code to an entry point. */
async function loadedFiles(): Promise<string[]> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ENTRY_POINTS,
    bundle: true,
    format: "esm",
    platform: "node",
    outdir: "unwritten",
    write: false,
    metafile: true,
  });
  const inputs = Object.values(metafile.outputs).flatMap(({ inputs }) => Object.entries(inputs));
  const used = inputs.filter(([, { bytesInOutput }]) => bytesInOutput > 0).map(([file]) => file);
  return [...new Set(used)].filter((file) => /^(apps|packages)\/.*\.(js|tsx?)$/.test(file));
}

/** Lists the uses of newer built-ins, as `FILE:LINE NAME`. A use with a fallback after `??` is fine. */
function newerBuiltIns(files: readonly string[]): string[] {
  const paths = files.map((file) => join(ROOT, file));
  const program = ts.createProgram(paths, {
    allowJs: true,
    jsx: ts.JsxEmit.Preserve,
    lib: ["lib.esnext.d.ts", "lib.dom.d.ts"],
    module: ts.ModuleKind.Preserve,
    strict: true,
    typeRoots: [join(ROOT, "node_modules/@types")],
    types: ["node"],
  });
  const checker = program.getTypeChecker();
  const libraries = program.getSourceFiles().filter(({ fileName }) => NEWER_LIBRARY.test(fileName));
  const declared = libraries.map(({ text }) => text.replaceAll(/\/\*.*?\*\//gs, ""));
  // Resolving every name would take as long as a full type check.
  const words = new Set([...declared, NEWER_NAME.source].join().match(/\w+(?= ?[(<:?{|)])/g));
  const isCandidate = (node: ts.Node): node is ts.Identifier =>
    ts.isIdentifier(node) && words.has(node.text);
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isTypeNode(node) && !ts.isExpressionWithTypeArguments(node)) return;
    if (ts.isInterfaceDeclaration(node) || hasFallback(node)) return;
    const name = isCandidate(node) ? nameIfNewer(checker, node) : undefined;
    if (name === undefined) return ts.forEachChild(node, visit);
    const source = node.getSourceFile();
    const file = relative(ROOT, source.fileName).replaceAll("\\", "/");
    if (file.startsWith("packages/client/") && REPLACED_IN_CLIENT.test(name)) return;
    found.push(`${file}:${source.getLineAndCharacterOfPosition(node.getStart()).line + 1} ${name}`);
  };
  for (const path of paths) visit(program.getSourceFile(path) as ts.SourceFile);
  return found;
}

function nameIfNewer(checker: ts.TypeChecker, node: ts.Identifier): string | undefined {
  const symbol = checker.getSymbolAtLocation(node);
  const declarations = symbol?.declarations ?? [];
  if (symbol === undefined || declarations.length === 0) return undefined;
  const isInNewerLibrary = (one: ts.Node) => NEWER_LIBRARY.test(one.getSourceFile().fileName);
  const name = checker.getFullyQualifiedName(symbol).replace(/^global\./, "");
  // An old interface can have a new value, as `Iterator` does.
  const { valueDeclaration } = symbol;
  const isVariable = valueDeclaration !== undefined && ts.isVariableDeclaration(valueDeclaration);
  const isNewer = (isVariable ? [valueDeclaration] : declarations).every(isInNewerLibrary);
  return isNewer || NEWER_NAME.test(name) ? name : undefined;
}

function hasFallback(node: ts.Node): boolean {
  const { parent } = node;
  if (
    parent === undefined ||
    !ts.isPropertyAccessExpression(node) ||
    !ts.isBinaryExpression(parent)
  )
    return false;
  return parent.left === node && parent.operatorToken.kind === ts.SyntaxKind.QuestionQuestionToken;
}

async function hasNewerSyntax(code: string): Promise<boolean> {
  // All have `\p{...}`. esbuild goes by the latest version of Unicode.
  const supported = { "regexp-unicode-property-escapes": true };
  const [lowered, unchanged] = await Promise.all(
    [BROWSERS, "esnext"].map((target) => transform(code, { target, supported })),
  );
  return lowered?.code !== unchanged?.code;
}

test("no file that a browser loads uses a newer built-in, and planted uses are found", async () => {
  const files = await loadedFiles();
  expect(files).toEqual(expect.arrayContaining(["packages/client/src/call/updater.ts"]));
  const planted = "test/support/newer-built-ins.ts";
  const lines = readFileSync(
    new URL("./support/newer-built-ins.ts", import.meta.url),
    "utf8",
  ).split("\n");
  const expected = lines.flatMap((line, at) => {
    const name = / \/\/ (\S+)$/.exec(line)?.[1];
    return name === undefined ? [] : [`${planted}:${at + 1} ${name}`];
  });
  expect(newerBuiltIns([...files, planted])).toEqual(expected);
});

test.each(BUILT_FILES)("%s has no newer syntax, and imports nothing from Node.js", async (file) => {
  const code = readFileSync(join(ROOT, file), "utf8");
  expect(await hasNewerSyntax(code)).toBe(false);
  expect(
    ts
      .preProcessFile(code)
      .importedFiles.map(({ fileName }) => fileName)
      .filter(isBuiltin),
  ).toEqual([]);
});

test("planted syntax is found", async () => {
  expect(await hasNewerSyntax("{ using file = open(); }")).toBe(true);
});
