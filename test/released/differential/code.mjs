/**
 * Programs as data. A program is `{ backend, steps }`, and a step is `{ id, name?, code }`: one awaited
 * expression, whose result later steps can use by `name`. Code is a tree of source text that knows its
 * simpler forms, so one shrinker serves all generators, and the printed text is the text that ran.
 *
 * @typedef {string | { parts: Code[] } | { items: Code[] } | { chosen: Code, simpler: Code[] }} Code
 * @typedef {{ id: number, name?: string, code: Code }} Step
 * @typedef {"store" | "shared" | "memory" | "grpc" | "fetch"} Backend
 * @typedef {{ backend: Backend, hasOwnNode?: boolean, steps: Step[] }} Program
 */

/** A template of source text, whose placeholders are code or numbers. */
export function code(texts, ...values) {
  const parts = texts.flatMap((text, at) => (at === 0 ? [text] : [values[at - 1], text]));
  return { parts: parts.map((part) => (typeof part === "number" ? String(part) : part)) };
}

/** Items between commas, any of which the shrinker may remove. Falsy ones are left out. */
export const list = (items) => ({ items: items.filter(Boolean) });
export const array = (items) => code`[${list(items)}]`;
export const object = (properties) => code`{ ${list(properties)} }`;

/** Code that the shrinker may replace by one of `simpler`. */
export const orSimpler = (chosen, ...simpler) => ({ chosen, simpler });

/** A number of repetitions, which the shrinker may reduce. */
export function size(count) {
  const smaller = [1, 2, 5, 20, 60, 110, 300, 510, 1_100, 5_000].filter((one) => one < count);
  return orSimpler(String(count), ...smaller.map(String));
}

/** The code of an argument that one of the models has generated. */
export function literal(value) {
  if (typeof value === "string") {
    const isRepeated = value.length > 20 && value === value[0].repeat(value.length);
    return isRepeated ? `"${value[0]}".repeat(${value.length})` : JSON.stringify(value);
  }
  if (typeof value === "symbol") return "REMOVE";
  if (typeof value === "function") return code`() => (${literal(value())})`;
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return array(value.map(literal));
  if (value instanceof Uint8Array) return `Uint8Array.of(${value.join(", ")})`;
  if (value instanceof AbortSignal) {
    return value.aborted ? "AbortSignal.abort()" : "new AbortController().signal";
  }
  return object(Object.entries(value).map(([name, inner]) => code`${name}: ${literal(inner)}`));
}

/** @param {Code} node */
export function sourceOf(node) {
  if (typeof node === "string") return node;
  if (node.parts) return node.parts.map(sourceOf).join("").replace("{  }", "{}");
  if (node.items) return node.items.map(sourceOf).join(", ");
  return sourceOf(node.chosen);
}

/** Yields each tree that is simpler than `node` in one place, the larger changes first. */
export function* simplerForms(node) {
  if (typeof node === "string") return;
  if (node.simpler) {
    yield* node.simpler;
    for (const chosen of simplerForms(node.chosen)) yield { ...node, chosen };
    return;
  }
  for (const at of node.items?.keys() ?? []) yield { items: node.items.toSpliced(at, 1) };
  const kind = node.items ? "items" : "parts";
  for (const [at, child] of node[kind].entries()) {
    for (const form of simplerForms(child)) yield { [kind]: node[kind].with(at, form) };
  }
}

/** @param {Step} step */
export function statementOf(step) {
  return `${step.name ? `${step.name} = ` : ""}await ${sourceOf(step.code)};`;
}
