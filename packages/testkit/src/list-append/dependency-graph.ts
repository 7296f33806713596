/**
 * A graph of the ordering constraints between transactions. A cycle means that no serial order
 * exists.
 */
import type { Anomaly, ListTransaction } from "./transaction.js";

type Kind = "write-write" | "write-read" | "read-write" | "real-time";

interface Edge {
  readonly from: ListTransaction;
  readonly to: ListTransaction;
  readonly kind: Kind;
  /** The element and list that show the dependency. */
  readonly subject: string;
}

type Component = ReadonlySet<ListTransaction>;

/**
 * The types of cycle, most severe first. Each has the kind of edge that it must contain, and the
 * kinds allowed in the rest of the cycle.
 */
const CYCLES: readonly (readonly [Anomaly["type"], Kind, readonly Kind[]])[] = [
  ["G0", "write-write", ["write-write"]],
  ["G1c", "write-read", ["write-write", "write-read"]],
  ["G-single", "read-write", ["write-write", "write-read"]],
  ["G2", "read-write", ["write-write", "write-read", "read-write"]],
  ["real-time order", "real-time", ["write-write", "write-read", "read-write", "real-time"]],
];

function explain({ from: { name: from }, to: { name: to }, kind, subject }: Edge): string {
  const reasons = {
    "write-write": `which appended ${subject} later`,
    "write-read": `which read its ${subject}`,
    "read-write": `whose ${subject} it did not see`,
    "real-time": "which began after it returned",
  };
  return `${from} precedes ${to}, ${reasons[kind]}`;
}

export class DependencyGraph {
  readonly #outgoing = new Map<ListTransaction, Edge[]>();
  readonly #incoming = new Map<ListTransaction, Edge[]>();

  constructor(committed: readonly ListTransaction[]) {
    for (const transaction of committed) {
      this.#outgoing.set(transaction, []);
      this.#incoming.set(transaction, []);
    }
    this.#addRealTime(committed);
  }

  add(from: ListTransaction, to: ListTransaction, kind: Kind, subject = ""): void {
    if (from === to) return;
    const edge = { from, to, kind, subject };
    this.#outgoing.get(from)!.push(edge);
    this.#incoming.get(to)!.push(edge);
  }

  /** Yields the most severe cycle of each strongly connected component. */
  *cycles(): Generator<Anomaly> {
    const assigned = new Set<ListTransaction>();
    // Kosaraju's algorithm.
    for (const root of this.#postorder().reverse()) {
      if (assigned.has(root)) continue;
      const component = new Set([root]);
      for (const member of component) {
        assigned.add(member);
        for (const { from } of this.#incoming.get(member)!) {
          if (!assigned.has(from)) component.add(from);
        }
      }
      if (component.size > 1) yield this.#classify(component);
    }
  }

  /**
   * Adds an edge to each transaction from those that returned before it began. Edges implied by
   * others are omitted, which leaves about one per concurrent caller.
   */
  #addRealTime(committed: readonly ListTransaction[]): void {
    const returns = committed
      .filter(({ outcome }) => outcome === "ok")
      .sort((a, b) => b.returnedAt - a.returnedAt);
    let frontier: ListTransaction[] = [];
    for (const next of committed.toSorted((a, b) => a.invokedAt - b.invokedAt)) {
      while ((returns.at(-1)?.returnedAt ?? Infinity) < next.invokedAt) {
        const ended = returns.pop()!;
        frontier = [...frontier.filter(({ returnedAt }) => returnedAt >= ended.invokedAt), ended];
      }
      for (const earlier of frontier) this.add(earlier, next, "real-time");
    }
  }

  /** Iterative, because a path can be as long as the history. */
  #postorder(): ListTransaction[] {
    const order: ListTransaction[] = [];
    const visited = new Set<ListTransaction>();
    const stack = [...this.#outgoing.keys()].map((node) => ({ node, isDone: false }));
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      const { node, isDone } = top;
      if (isDone) order.push(node);
      if (visited.has(node)) continue;
      visited.add(node);
      stack.push({ node, isDone: true });
      for (const { to } of this.#outgoing.get(node)!) stack.push({ node: to, isDone: false });
    }
    return order;
  }

  #classify(component: Component): Anomaly {
    const edges = [...component].flatMap((member) => this.#outgoing.get(member)!);
    for (const [type, kind, others] of CYCLES) {
      for (const edge of edges) {
        const cycle = edge.kind === kind && this.#shortestCycle(edge, others, component);
        if (!cycle) continue;
        return { type, transactions: cycle.map(({ from }) => from), reasons: cycle.map(explain) };
      }
    }
    throw new Error("assertion: a strongly connected component has a cycle");
  }

  #shortestCycle(first: Edge, kinds: readonly Kind[], component: Component): Edge[] | undefined {
    const reachedBy = new Map([[first.to, first]]);
    for (const [node, last] of reachedBy) {
      if (node === first.from) {
        const cycle = [last];
        while (cycle[0] !== first) cycle.unshift(reachedBy.get(cycle[0]!.from)!);
        return cycle;
      }
      for (const edge of this.#outgoing.get(node)!) {
        const isAllowed = kinds.includes(edge.kind) && component.has(edge.to);
        if (isAllowed && !reachedBy.has(edge.to)) reachedBy.set(edge.to, edge);
      }
    }
    return undefined;
  }
}
