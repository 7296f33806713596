/**
 * An interval tree: it stores items under spans of keys, and finds the spans that contain a key
 * without visiting all others. It is an AVL tree ordered by the spans' bounds. Each node knows the
 * `furthest` end in its subtree, so a search skips the subtrees that end before the key.
 */
import type { TextSpan } from "./sorted-map.js";

interface Node<Item> extends TextSpan {
  /** The items with exactly this span. The node is removed together with the last one. */
  readonly items: Set<Item>;
  left: Tree<Item>;
  right: Tree<Item>;
  height: number;
  furthest: string;
}

type Tree<Item> = Node<Item> | undefined;

export class SpanTree<Item> {
  #root: Tree<Item>;

  get isEmpty(): boolean {
    return this.#root === undefined;
  }

  /** @returns the live set of all items with this span, which is valid until it becomes empty */
  add(span: TextSpan, item: Item): ReadonlySet<Item> {
    let node = this.#root;
    for (let side; node !== undefined && (side = sideOf(span, node));) node = node[side];
    if (node !== undefined) return node.items.add(item);
    const { from, to } = span;
    const items = new Set([item]);
    const leaf = { from, to, items, left: undefined, right: undefined, height: 1, furthest: to };
    this.#root = withLeaf(this.#root, leaf);
    return items;
  }

  /** Does nothing unless `item` was added with these bounds. */
  delete(span: TextSpan, item: Item): void {
    this.#root = withoutItem(this.#root, span, item);
  }

  /** The items of each distinct span that contains `key`, in the order in which they were added. */
  find(key: string): ReadonlySet<Item>[] {
    const found: Set<Item>[] = [];
    collect(this.#root, key, found);
    return found;
  }

  /** Whether `test` holds for an item whose span overlaps `span`. */
  some(span: TextSpan, test: (item: Item) => boolean): boolean {
    return someIn(this.#root, span, test);
  }
}

function someIn<Item>(tree: Tree<Item>, span: TextSpan, test: (item: Item) => boolean): boolean {
  for (let node = tree; node !== undefined && span.from < node.furthest; node = node.right) {
    if (someIn(node.left, span, test)) return true;
    if (span.to <= node.from) return false;
    if (span.from < node.to) for (const item of node.items) if (test(item)) return true;
  }
  return false;
}

function collect<Item>(tree: Tree<Item>, key: string, found: Set<Item>[]): void {
  for (let node = tree; node !== undefined && key < node.furthest; node = node.right) {
    collect(node.left, key, found);
    if (key < node.from) return;
    if (key < node.to) found.push(node.items);
  }
}

function sideOf(span: TextSpan, node: TextSpan): "left" | "right" | undefined {
  if (span.from !== node.from) return span.from < node.from ? "left" : "right";
  if (span.to !== node.to) return span.to < node.to ? "left" : "right";
  return undefined;
}

function withLeaf<Item>(node: Tree<Item>, leaf: Node<Item>): Node<Item> {
  if (node === undefined) return leaf;
  const side = sideOf(leaf, node) as "left" | "right";
  node[side] = withLeaf(node[side], leaf);
  return balanced(node);
}

function withoutItem<Item>(node: Tree<Item>, span: TextSpan, item: Item): Tree<Item> {
  if (node === undefined) return undefined;
  const side = sideOf(span, node);
  if (side === undefined) node.items.delete(item);
  else node[side] = withoutItem(node[side], span, item);
  if (node.items.size > 0) return balanced(node);
  if (node.right === undefined) return node.left;
  let next = node.right;
  while (next.left !== undefined) next = next.left;
  next.right = withoutFirst(node.right);
  next.left = node.left;
  return balanced(next);
}

function withoutFirst<Item>(node: Node<Item>): Tree<Item> {
  if (node.left === undefined) return node.right;
  node.left = withoutFirst(node.left);
  return balanced(node);
}

function balanced<Item>(node: Node<Item>): Node<Item> {
  const lean = heightOf(node.left) - heightOf(node.right);
  if (Math.abs(lean) < 2) return updated(node);
  const [tall, short] = lean > 0 ? (["left", "right"] as const) : (["right", "left"] as const);
  const child = node[tall] as Node<Item>;
  if (heightOf(child[short]) > heightOf(child[tall])) node[tall] = rotated(child, short);
  return rotated(node, tall);
}

/** Lifts the child on `side` above `node`. */
function rotated<Item>(node: Node<Item>, side: "left" | "right"): Node<Item> {
  const other = side === "left" ? "right" : "left";
  const child = node[side] as Node<Item>;
  node[side] = child[other];
  child[other] = updated(node);
  return updated(child);
}

function updated<Item>(node: Node<Item>): Node<Item> {
  const { left, right } = node;
  node.height = 1 + Math.max(heightOf(left), heightOf(right));
  node.furthest = node.to;
  if (left !== undefined && left.furthest > node.furthest) node.furthest = left.furthest;
  if (right !== undefined && right.furthest > node.furthest) node.furthest = right.furthest;
  return node;
}

function heightOf<Item>(node: Tree<Item>): number {
  return node?.height ?? 0;
}
