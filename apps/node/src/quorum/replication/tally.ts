/**
 * Computes how many replicas a quorum read or write needs, and counts their responses. A `Tally`
 * settles as soon as the quorum is reached or has become impossible.
 */

import { invalidField, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { countOf } from "../../model/map/alter.js";
import type { QuorumLevel } from "../../model/map/cluster-map.js";
import type { Deadline } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { isStaleEpoch } from "./epochs.js";
import type { Place } from "./placement.js";

const MAX_EPOCH_RETRIES = 8;
/** A quorum that fails for one of these reasons reports that reason. */
const SPECIFIC_CODES: ReadonlySet<KvErrorCode> = new Set([
  "CORRUPT",
  "DISK_FULL",
  "INDEX_FULL",
  "KEYSPACE_UNKNOWN",
  "OVERLOADED",
  "RESPONSE_TOO_LARGE",
]);

/** `count` of `nodes` must respond. */
export interface Requirement {
  readonly nodes: readonly number[];
  readonly count: number;
}

/** @throws KvError `FIELD_INVALID` */
export function checkLevel(field: string, level: QuorumLevel, replicationFactor: number): void {
  if (
    typeof level !== "number" ||
    (Number.isInteger(level) && level >= 1 && level <= replicationFactor)
  )
    return;
  throw invalidField(
    field,
    `must be from 1 to the replication factor (${replicationFactor}), not ${level}`,
  );
}

/** Whether every read quorum intersects every write quorum. */
export function overlaps({ sets }: Place, r: QuorumLevel, w: QuorumLevel): boolean {
  const replicas = sets[0]?.length ?? 0;
  return countOf(r, replicas) + countOf(w, replicas) > replicas;
}

/** @param opposite the write level for a read, and the read level for a write */
export function requirementsOf(
  place: Place,
  level: QuorumLevel,
  opposite: QuorumLevel,
): Requirement[] {
  // At level 1 without overlapping quorums, one current replica suffices, even during a move.
  const sets =
    level === 1 && !overlaps(place, level, opposite) ? place.sets.slice(0, 1) : place.sets;
  return sets.map((nodes, at) => {
    const count = countOf(level, nodes.length);
    return { nodes, count: at === 0 ? count : Math.min(count, nodes.length) };
  });
}

/** Lowers each requirement to its reachable nodes, but not below one. */
export function limitToReachable(
  requirements: readonly Requirement[],
  calls: Pick<PeerCalls, "isReachable">,
): Requirement[] {
  return requirements.map(({ nodes, count }) => {
    const reachable = nodes.filter((node) => calls.isReachable(node)).length;
    return { nodes, count: Math.min(count, Math.max(1, reachable)) };
  });
}

function countIn(nodes: readonly number[], among: readonly number[]): number {
  let count = 0;
  for (const node of nodes) if (among.includes(node)) count += 1;
  return count;
}

/** The first requirement that `nodes` do not meet. */
export function unmet(
  requirements: readonly Requirement[],
  nodes: readonly number[],
): Requirement | undefined {
  return requirements.find((one) => countIn(one.nodes, nodes) < one.count);
}

export function quorumFailure(
  { nodes, count }: Requirement,
  available: readonly number[],
  cause?: unknown,
): KvError {
  const actual = countIn(nodes, available);
  const known = cause instanceof KvError ? cause : undefined;
  const message =
    `the request needs ${count} of ${nodes.length} replicas, but ${actual} ${actual === 1 ? "is" : "are"} available: ` +
    (known?.message ?? "restore the other nodes, or lower the consistency level");
  const code =
    known !== undefined && SPECIFIC_CODES.has(known.code) ? known.code : "QUORUM_UNAVAILABLE";
  const metadata = { required: String(count), available: String(actual) };
  return new KvError({ code, message, metadata }, { cause });
}

/**
 * Repeats `attempt` if a node refuses it for an outdated cluster map epoch. Each attempt must read its
 * data again.
 */
export async function acrossEpochs<Result>(
  deadline: Deadline,
  attempt: () => Promise<Result>,
): Promise<Result> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!isStaleEpoch(error) || retries >= MAX_EPOCH_RETRIES || deadline.leftMs <= 0) throw error;
    }
  }
}

export class Tally {
  /**
   * Resolves when the quorum is reached. Its errors have the outcome "not-applied", so a writer
   * must change that to "unknown".
   */
  readonly done: Promise<void>;
  readonly #requirements: readonly Requirement[];
  readonly #succeeded: number[] = [];
  readonly #cancelTimer: () => void;
  #possible: readonly number[];
  #settle: ((error?: unknown) => void) | undefined;

  /** @param asked the nodes that may respond @throws KvError if they are too few */
  constructor(
    requirements: readonly Requirement[],
    asked: readonly number[],
    clock: Timers,
    timeoutMs: number,
    onSettled?: () => void,
  ) {
    const missing = unmet(requirements, asked);
    if (missing !== undefined) throw quorumFailure(missing, asked);
    this.#requirements = requirements;
    this.#possible = asked;
    this.done = new Promise((resolve, reject) => {
      this.#settle = (error) => {
        onSettled?.();
        if (error instanceof Error) reject(error);
        else resolve();
      };
    });
    this.#cancelTimer = clock.schedule(Math.max(0, timeoutMs), () => {
      const message = `only ${this.#succeeded.length} of ${asked.length} replicas responded before the deadline`;
      this.#finish(new KvError({ code: "TIMED_OUT", message }));
    });
  }

  get isSettled(): boolean {
    return this.#settle === undefined;
  }

  succeed(node: number): void {
    if (this.#settle === undefined) return;
    this.#succeeded.push(node);
    if (unmet(this.#requirements, this.#succeeded) === undefined) this.#finish();
  }

  fail(node: number, error: unknown): void {
    if (this.#settle === undefined) return;
    this.#possible = this.#possible.filter((one) => one !== node);
    const missing = unmet(this.#requirements, this.#possible);
    if (isStaleEpoch(error)) this.#finish(error);
    else if (missing !== undefined) this.#finish(quorumFailure(missing, this.#possible, error));
  }

  #finish(error?: unknown): void {
    this.#cancelTimer();
    this.#settle?.(error);
    this.#settle = undefined;
  }
}
