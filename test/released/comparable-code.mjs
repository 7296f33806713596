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

/** Whether the statement can affect tests that do not name it, as a hook or an assignment does. */
const isSetup = (node) =>
  ts.isImportDeclaration(node) ||
  (ts.isExpressionStatement(node) && !isCallOf(["describe", "test", "it"], node.expression));

/**
 * A *part* is a file, a test, another statement of a file or `describe` block, a member of a class,
 * or a case of a list. Its `code` leaves out the parts within it, which are its `children`.
 *
 * @param place distinguishes the blocks of the enclosing part, such as the branches of an `if`
 */
function partOf(root, place = 0) {
  const children = [];
  let nodes = 0;
  const codeOf = (node) => {
    const position = nodes++;
    let code = "";
    ts.forEachChild(node, (child) => {
      if (isTest(root) || !isIndependent(child)) code += codeOf(child);
      else if (!isIgnored(child)) children.push(partOf(child, position));
    });
    return ts.isSourceFile(node) ? "" : `${labelOf(node)}(${code})`;
  };
  const code = `${place} ${codeOf(root)}`;
  return {
    code,
    children,
    isTest: isTest(root),
    isSetup: isSetup(root),
    start: root.getStart(),
    end: root.end,
  };
}

const filesByText = new Map();

function parse(text) {
  if (!filesByText.has(text))
    filesByText.set(
      text,
      partOf(ts.createSourceFile("test.ts", text, ts.ScriptTarget.Latest, true)),
    );
  return filesByText.get(text);
}

const flatten = (part) => [part, ...part.children.flatMap(flatten)];
const countSetup = (part) => part.children.filter((child) => child.isSetup).length;

/** The parts of `part` that `later` still has, as the longest common subsequence of each block. */
function keptParts(part, later) {
  if (part.code !== later.code || countSetup(part) !== countSetup(later)) return [];
  // `best[count]` holds the most parts that can be matched with the first `count` later children.
  let best = Array.from({ length: later.children.length + 1 }, () => []);
  for (const child of part.children) {
    const next = [[]];
    for (const [at, candidate] of later.children.entries()) {
      const choices = [next[at], best[at + 1], best[at].concat(keptParts(child, candidate))];
      next.push(choices.reduce((longest, one) => (one.length > longest.length ? one : longest)));
    }
    best = next;
  }
  return [part, ...best.at(-1)];
}

/**
 * @param {string} text
 * @returns {{ isTest: boolean, start: number, end: number }[]} all parts, in the file's order
 */
export function partsOf(text) {
  return flatten(parse(text));
}

/**
 * The parts of a released file that a later copy does not have in the same block and order. Added
 * tests, cases and declarations are no change, but added setup changes its whole block.
 *
 * @param {string} text
 * @param {string | undefined} laterText is `undefined` if the file is gone
 */
export function changedParts(text, laterText) {
  if (text === laterText) return [];
  const kept = new Set(laterText === undefined ? [] : keptParts(parse(text), parse(laterText)));
  return partsOf(text).filter((part) => !kept.has(part));
}
