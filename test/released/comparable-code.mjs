/**
 * Reduces test code to what affects a run, so that a release's copy can be compared with a later
 * one. Comments, layout, imports, type aliases and the titles of tests are left out.
 */
import ts from "typescript";

/** Names that only tests and their tools use, and what they are called today. */
const RENAMED = new Map([
  ["Bench", "StoreFixture"],
  ["bench", "fixture"],
  ["Dice", "TestRandom"],
  ["dice", "random"],
  ["insist", "retryUntilOk"],
  ["judgeLosses", "checkLosses"],
  ["judgeMirror", "checkMirror"],
  ["judgeQueue", "checkQueue"],
  ["judgeTakesOf", "checkTakesOf"],
  ["judgeUpdates", "checkUpdates"],
  ["LevelBench", "LevelFixture"],
  ["nextTurn", "yieldToEventLoop"],
  ["PATIENCE", "LONG_TIMEOUT"],
  ["PATIENCE_MS", "LONG_TIMEOUT_MS"],
  ["PATIENT", "LONG_TIMEOUT"],
  ["PATIENTLY", "LONG_WAIT"],
  ["patiently", "withRetries"],
  ["told", "reported"],
  ["turnOfEventLoop", "yieldToEventLoop"],
]);

/** The name that a chain such as `test.each(cases)(title, body)` starts with. */
const firstName = (node) => (node.expression ? firstName(node.expression) : node.text);

const isCallOf = (names, node) => ts.isCallExpression(node) && names.includes(firstName(node));

/** Imports and `ROOT` change when a file moves, and a type alias has no effect on a run. */
const isIgnored = (node) =>
  (ts.isImportDeclaration(node) && node.importClause !== undefined) ||
  ts.isTypeAliasDeclaration(node) ||
  (ts.isVariableStatement(node) && node.declarationList.declarations[0].name.text === "ROOT");

const isTitle = (node) =>
  ts.isStringLiteral(node) &&
  isCallOf(["describe", "test", "it"], node.parent) &&
  node.parent.arguments.length > 1 &&
  node.parent.arguments[0] === node;

const isTest = (node) =>
  ts.isExpressionStatement(node) && isCallOf(["test", "it"], node.expression);

/** Whether others can be added beside the node without changing what it does. */
function isIndependent(node) {
  const { parent } = node;
  if (ts.isSourceFile(parent) || ts.isClassElement(node) || isTest(node)) return true;
  if (ts.isBlock(parent)) return isCallOf(["describe"], parent.parent.parent ?? parent);
  const isCase = ts.isObjectLiteralExpression(node) && node.properties[0]?.name?.text === "title";
  return isCase && ts.isArrayLiteralExpression(parent);
}

/** What a node says apart from its children: its kind, and its name, value or operator. */
function labelOf(node) {
  if (isTitle(node)) return "title";
  const text = ts.isMemberName(node)
    ? node.text.replace(/\w+/, (name) => RENAMED.get(name) ?? name)
    : node.text;
  // These flags distinguish `const`, `let` and `using`.
  const detail = text ?? node.operator ?? node.flags & ts.NodeFlags.BlockScoped;
  return `${node.kind}:${JSON.stringify(detail)}`;
}

/** The part that `root` is, followed by the parts within it. */
function partsIn(root, context) {
  if (isIgnored(root)) return [];
  const inner = [];
  const codeOf = (node) => {
    let children = "";
    ts.forEachChild(node, (child) => {
      if (!isTest(root) && isIndependent(child)) inner.push(child);
      else children += codeOf(child);
    });
    return `${labelOf(node)}(${children})`;
  };
  const code = context + codeOf(root);
  const part = { code, isTest: isTest(root), start: root.getStart(), end: root.end };
  return [part, ...inner.flatMap((node) => partsIn(node, code))];
}

const partsByText = new Map();

/**
 * Divides a file into its tests, the other statements of the file and of its `describe` blocks, the
 * members of its classes, and the cases of its lists. A part's `code` includes what encloses it.
 *
 * @param {string} text
 * @returns {{ code: string, isTest: boolean, start: number, end: number }[]}
 */
export function partsOf(text) {
  if (!partsByText.has(text)) {
    const file = ts.createSourceFile("test.ts", text, ts.ScriptTarget.Latest, true);
    const parts = file.statements.flatMap((statement) => partsIn(statement, ""));
    partsByText.set(text, parts);
  }
  return partsByText.get(text);
}
