/**
 * Checks strict serializability. The longest read of a list gives the order of its appends, and so
 * the dependencies between transactions (Kingsbury and Alvaro, "Elle", 2020).
 */
import { DependencyGraph } from "./dependency-graph.js";
import type { Anomaly, ListTransaction } from "./transaction.js";

const MAX_ANOMALIES = 5;

interface Append {
  readonly by: ListTransaction;
  /** All that the transaction appended to this list, in order. */
  readonly siblings: readonly string[];
}

interface Read {
  readonly by: ListTransaction;
  readonly elements: readonly string[];
  /** What the transaction had appended to this list before the read. */
  readonly own: readonly string[];
}

interface List {
  readonly key: string;
  readonly appends: Map<string, Append>;
  /** The reads of this list by committed transactions. */
  readonly reads: Read[];
  longest?: Read;
}

/**
 * @returns the first few anomalies; none if the history is strictly serializable
 * @throws if two appends to a list have the same element
 */
export function checkListAppend(history: readonly ListTransaction[]): Anomaly[] {
  const lists = indexAppends(history);
  const committed = indexReads(history, lists);
  // Dependencies are only defined if each list has one order of committed elements.
  const invalid = [...lists.values()].flatMap((list) => checkList(list) ?? []);
  if (invalid.length > 0) return invalid.slice(0, MAX_ANOMALIES);
  const graph = new DependencyGraph([...committed]);
  for (const list of lists.values()) addDependencies(graph, list, committed);
  const anomalies = [...lists.values()].flatMap((list) => findLostAppend(list) ?? []);
  for (const cycle of graph.cycles()) if (anomalies.push(cycle) >= MAX_ANOMALIES) break;
  return anomalies.slice(0, MAX_ANOMALIES);
}

function appendsTo(key: string, steps: ListTransaction["steps"]): string[] {
  return steps.flatMap((step) => (step.key === key && "append" in step ? step.append : []));
}

function indexAppends(history: readonly ListTransaction[]): Map<string, List> {
  const lists = new Map<string, List>();
  for (const by of history) {
    for (const step of by.steps) {
      const { key } = step;
      const list: List = lists.get(key) ?? { key, appends: new Map(), reads: [] };
      lists.set(key, list);
      if (!("append" in step)) continue;
      if (list.appends.has(step.append)) throw new Error(`${step.append} is not unique in ${key}`);
      list.appends.set(step.append, { by, siblings: appendsTo(key, by.steps) });
    }
  }
  return lists;
}

/** @returns the acknowledged transactions, and the unknown ones that a committed one has seen */
function indexReads(
  history: readonly ListTransaction[],
  lists: ReadonlyMap<string, List>,
): Set<ListTransaction> {
  const committed = new Set(history.filter(({ outcome }) => outcome === "ok"));
  for (const by of committed) {
    for (const [at, step] of by.steps.entries()) {
      if (!("read" in step)) continue;
      const list = lists.get(step.key)!;
      const read = { by, elements: step.read, own: appendsTo(step.key, by.steps.slice(0, at)) };
      list.reads.push(read);
      for (const element of step.read.slice(list.longest?.elements.length)) {
        const writer = list.appends.get(element)?.by;
        if (writer?.outcome === "unknown") committed.add(writer);
        list.longest = read;
      }
    }
  }
  return committed;
}

function anomaly(type: Anomaly["type"], reason: string, ...by: ListTransaction[]): Anomaly {
  return { type, transactions: by, reasons: [reason] };
}

function checkList(list: List): Anomaly | undefined {
  let found = list.longest && checkElements(list, list.longest);
  for (const read of list.reads) found ??= checkPrefix(list, read) ?? checkBoundary(list, read);
  return found;
}

function checkElements({ key, appends }: List, { by, elements }: Read): Anomaly | undefined {
  const seen = new Set<string>();
  for (const element of elements) {
    const what = `${by.name} read ${element} in ${key}`;
    const append = appends.get(element);
    if (append === undefined) return anomaly("unwritten element", what, by);
    if (append.by.outcome === "not-applied") return anomaly("G1a", what, append.by, by);
    if (seen.has(element)) return anomaly("duplicate", `${what} twice`, append.by, by);
    const previous = append.siblings[append.siblings.indexOf(element) - 1];
    if (previous !== undefined && !seen.has(previous)) {
      return anomaly("internal", `${what} without ${previous} before it`, append.by, by);
    }
    seen.add(element);
  }
  return undefined;
}

function checkPrefix(list: List, read: Read): Anomaly | undefined {
  const { key, longest = read } = list;
  const at = read.elements.findIndex((element, index) => element !== longest.elements[index]);
  if (at < 0) return undefined;
  const reason = `element ${at + 1} of ${key} is both ${read.elements[at]} and ${longest.elements[at]}`;
  return checkElements(list, read) ?? anomaly("incompatible order", reason, read.by, longest.by);
}

/** A read must consist of whole other transactions, followed by the reader's appends so far. */
function checkBoundary({ key, appends }: List, { by, elements, own }: Read): Anomaly | undefined {
  const foreign = elements.length - own.length;
  const last = elements[foreign - 1];
  const append = last === undefined ? undefined : appends.get(last);
  if (append?.by === by || own.some((element, at) => element !== elements[foreign + at])) {
    return anomaly("internal", `${by.name} had appended [${own.join(" ")}] to ${key}`, by);
  }
  if (append === undefined || append.siblings.at(-1) === last) return undefined;
  const reason = `${by.name} read ${last} in ${key} without ${append.siblings.at(-1)}`;
  return anomaly("G1b", reason, append.by, by);
}

function unreadAppends({ appends, longest }: List): [string, Append][] {
  const read = new Set(longest?.elements);
  return [...appends].filter(([element]) => !read.has(element));
}

function findLostAppend(list: List): Anomaly | undefined {
  for (const [element, { by }] of unreadAppends(list)) {
    const later =
      by.outcome === "ok" && list.reads.find((read) => read.by.invokedAt > by.returnedAt);
    if (!later) continue;
    const reason = `${later.by.name} began after ${by.name} returned, but ${list.key} lacks ${element}`;
    return anomaly("lost append", reason, by, later.by);
  }
  return undefined;
}

function addDependencies(
  graph: DependencyGraph,
  list: List,
  committed: ReadonlySet<ListTransaction>,
): void {
  const order = list.longest?.elements ?? [];
  const writer = (element: string): ListTransaction => list.appends.get(element)!.by;
  const subject = (element: string): string => `${element} in ${list.key}`;
  // Committed appends that nobody read follow all others, in an unknown order.
  const unread = unreadAppends(list).flatMap(([element, { by }]) =>
    committed.has(by) ? element : [],
  );
  const successors = (length: number): string[] =>
    length < order.length ? [order[length]!] : unread;
  for (const [at, element] of order.entries()) {
    for (const next of successors(at + 1)) {
      graph.add(writer(element), writer(next), "write-write", subject(next));
    }
  }
  for (const { by, elements, own } of list.reads) {
    const foreign = elements.length - own.length;
    const last = elements[foreign - 1];
    if (last !== undefined) graph.add(writer(last), by, "write-read", subject(last));
    for (const next of successors(foreign))
      graph.add(by, writer(next), "read-write", subject(next));
  }
}
