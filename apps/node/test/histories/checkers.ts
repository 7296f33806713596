/** Checks what clients recorded. Each checker returns its findings; a good history has none. */
import { Ledger } from "@titan/testkit/history";

type Outcome = "ok" | "not-applied" | "unknown";

/** An update that appends its unique id to a list. */
export interface Append {
  readonly id: number;
  readonly outcome: Outcome;
  /** The length of the list that it returned. */
  readonly length?: number | undefined;
}

/** One `take` call, which took effect between `startMs` and `endMs` on a shared monotonic clock. */
export interface Take {
  readonly startMs: number;
  readonly endMs: number;
  readonly limit: number;
  readonly outcome: Outcome;
  readonly keys: readonly string[];
}

export interface QueueHistory {
  readonly holdMs: number | undefined;
  /** The outcome of each key's put. Each key is put once. */
  readonly puts: Map<string, Outcome>;
  readonly takes: Take[];
  readonly deletes: { readonly key: string; readonly endMs: number; readonly outcome: Outcome }[];
}

export interface MirrorHistory {
  readonly contents: ReadonlyMap<string, string>;
  /** The changes that the mirror's listener received, applied to an empty map. */
  readonly heard: ReadonlyMap<string, string>;
  /** Reads of a growing list after `sync()`, with the length acknowledged before that call. */
  readonly reads: readonly { readonly acknowledged: number; readonly length: number }[];
}

/** Shards count whole milliseconds, each node on a clock of its own. */
const CLOCK_ERROR_MS = 10;

export function checkUpdates(appends: readonly Append[], stored: readonly number[]): string[] {
  const ledger = new Ledger();
  for (const { id, outcome } of appends) ledger.add(`update ${id}`, outcome);
  const violations = [...ledger.violations(stored.map((id) => `update ${id}`))];
  const misplaced = appends.filter(
    ({ id, outcome, length = 0 }) =>
      outcome === "ok" && stored.includes(id) && stored[length - 1] !== id,
  );
  return [
    ...violations.map(([, message]) => message),
    ...misplaced.map(({ id }) => `update ${id} returned a wrong value`),
  ];
}

/** @param left the keys that are still stored after the queue was drained */
export function checkQueue(history: QueueHistory, left: readonly string[]): string[] {
  const takesByKey = new Map<string, Take[]>();
  const findings = left.map((key) => `${key} is stored but cannot be taken`);
  for (const take of history.takes) {
    if (take.keys.length > take.limit) findings.push(`a take exceeded its limit of ${take.limit}`);
    for (const key of take.keys) takesByKey.set(key, [...(takesByKey.get(key) ?? []), take]);
  }
  for (const [key, takes] of takesByKey) findings.push(...checkTakesOf(key, takes, history));
  return [...findings, ...checkLosses(history, left)];
}

function checkTakesOf(key: string, takes: readonly Take[], history: QueueHistory): string[] {
  const { holdMs = Number.POSITIVE_INFINITY, puts, deletes } = history;
  const findings: string[] = [];
  if ((puts.get(key) ?? "not-applied") === "not-applied") findings.push(`${key} was never put`);
  const deleted = deletes.filter((one) => one.key === key && one.outcome === "ok");
  for (const [at, take] of takes.entries()) {
    if (deleted.some(({ endMs }) => endMs < take.startMs)) {
      findings.push(`${key} was taken after it was deleted`);
    }
    for (const other of takes.slice(0, at)) {
      const apartMs = Math.max(take.endMs - other.startMs, other.endMs - take.startMs);
      if (apartMs + CLOCK_ERROR_MS >= holdMs) continue;
      findings.push(`${key} was taken twice within ${Math.ceil(apartMs)} ms`);
    }
  }
  return findings;
}

/**
 * Looks for lost keys. With holds, only a delete may remove a key. Without holds, a take whose
 * outcome is unknown may lose up to `limit` keys.
 */
function checkLosses(history: QueueHistory, left: readonly string[]): string[] {
  const { holdMs, puts, takes, deletes } = history;
  const isHeld = holdMs !== undefined;
  const taken = new Set(takes.flatMap(({ keys }) => keys));
  const removed = isHeld ? new Set(deletes.filter(mayHaveHappened).map(({ key }) => key)) : taken;
  const lost = [...puts.keys()]
    .filter((key) => puts.get(key) === "ok" || taken.has(key))
    .filter((key) => !removed.has(key) && !left.includes(key));
  const unanswered = isHeld ? [] : takes.filter(({ outcome }) => outcome === "unknown");
  const excused = unanswered.reduce((sum, { limit }) => sum + limit, 0);
  return lost.length > excused ? [`lost: ${lost.join(", ")} (${excused} may be)`] : [];
}

export function checkMirror(history: MirrorHistory, stored: ReadonlyMap<string, string>): string[] {
  const { contents, heard, reads } = history;
  const findings: string[] = [];
  for (const key of new Set([...stored.keys(), ...contents.keys(), ...heard.keys()])) {
    if (contents.get(key) !== stored.get(key)) findings.push(`${key} differs from the store`);
    if (contents.get(key) !== heard.get(key)) findings.push(`${key} changed unannounced`);
  }
  for (const [at, { acknowledged, length }] of reads.entries()) {
    if (length < acknowledged) findings.push("sync() missed an acknowledged write");
    if (length < (reads[at - 1]?.length ?? 0)) findings.push("it went back in time");
  }
  return findings;
}

function mayHaveHappened({ outcome }: { readonly outcome: Outcome }): boolean {
  return outcome !== "not-applied";
}
