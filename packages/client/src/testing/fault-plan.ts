/** The failures and delays that a test has asked for. */
import { checkOptions, type OptionNames } from "@titan/platform";
import { CALLS, type ErrorReason, type QuorumReason } from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { checkInteger } from "../model/options.js";
import type { RpcFailure } from "../model/ports.js";
import { disconnected, failureOf, Refusal } from "./refusal.js";

/**
 * A call's name in the contract. `cas` and `lock` are `compareAndSet`, and `getMany` is `get` where
 * it reads each key separately. A `transaction` reads by `get` and `scan`, and ends with `commit`.
 */
export type TestMethod = keyof UnaryCalls | "scan" | "watch";

export interface TestFailure {
  /** Only calls of this method. @default any */
  readonly method?: TestMethod | undefined;
  /**
   * The `ErrorReason` of `@titan/proto` that the server answers with, which decides the error's
   * `code`. @default there is no answer, and the connection breaks
   */
  readonly reason?: ErrorReason | undefined;
  /**
   * With `"not-applied"` a write is not applied, and the error says so. With `"applied"` it is
   * applied and with `"unknown"` it is not, but both errors say `unknown`. @default "not-applied"
   * with a reason, else "unknown"
   */
  readonly outcome?: "applied" | "not-applied" | "unknown" | undefined;
  /** How many calls fail, retries included. `Infinity` lasts until `clear()`. @default 1 */
  readonly times?: number | undefined;
}

/** A failure of a call on a quorum keyspace, such as `QUORUM_UNAVAILABLE`. */
export interface QuorumTestFailure extends Omit<TestFailure, "reason"> {
  readonly reason: QuorumReason;
}

const OPTIONS: OptionNames<TestFailure> = {
  method: true,
  reason: true,
  outcome: true,
  times: true,
};
/** The calls of the contract that only nodes make, or that only carry other calls. */
const OTHER_CALLS: readonly string[] = ["hello", "join", "pipeline", "watchMany"] satisfies Exclude<
  keyof typeof CALLS,
  TestMethod
>[];
const METHODS = Object.keys(CALLS).filter((name) => !OTHER_CALLS.includes(name));
const OUTCOMES = ["applied", "not-applied", "unknown"];

function checkChoice(given: string | undefined, choices: readonly string[], name: string): void {
  if (given === undefined || choices.includes(given)) return;
  throw new TypeError(`failNext() has no ${name} "${given}": use one of ${choices.join(", ")}`);
}

export function isWrite(method: TestMethod): boolean {
  return CALLS[method].kind !== "read" && CALLS[method].service !== "snapshot";
}

export interface MetFailure {
  /** Whether the call is done before it fails. */
  readonly isApplied: boolean;
  readonly error: RpcFailure;
}

export class FaultPlan {
  #planned: { readonly failure: TestFailure | QuorumTestFailure; left: number }[] = [];
  /** Every answer comes this much later. */
  delayMs = 0;

  add(failure: TestFailure | QuorumTestFailure): void {
    checkOptions(failure, OPTIONS, "failNext()");
    const { method, outcome, times = 1 } = failure;
    checkChoice(method, METHODS, "method");
    checkChoice(outcome, OUTCOMES, "outcome");
    if (times !== Number.POSITIVE_INFINITY) checkInteger(times, "times", 1);
    this.#planned.push({ failure, left: times });
  }

  clear(): void {
    this.#planned = [];
    this.delayMs = 0;
  }

  /** Uses up the earliest planned failure that fits this method. */
  take(method: TestMethod): MetFailure | undefined {
    const next = this.#planned.find(({ failure }) => (failure.method ?? method) === method);
    if (next === undefined) return undefined;
    next.left -= 1;
    if (next.left <= 0) this.#planned = this.#planned.filter((one) => one !== next);
    const { reason } = next.failure;
    const { outcome = reason === undefined ? "unknown" : "not-applied" } = next.failure;
    const isKnown = outcome === "not-applied";
    const refusal =
      reason &&
      new Refusal(
        reason,
        `${reason} (injected by the test)`,
        {},
        isKnown ? "not-applied" : "unknown",
      );
    return {
      isApplied: outcome === "applied",
      error: refusal ? failureOf(refusal, isWrite(method)) : disconnected(isKnown),
    };
  }
}
