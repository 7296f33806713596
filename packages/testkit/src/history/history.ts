/** Records what concurrent clients of one process do, in the order in which it happens. */
import type { Action, Answer, Operation } from "../linearizability/operation.js";

/** A call in progress. Call exactly one of its methods, once, to record the outcome. */
export interface RecordedCall {
  /** The operation took effect, with this answer. */
  answered(answer?: Answer): void;
  /** The operation did not take effect and never will. */
  notApplied(): void;
  /** The operation may have taken effect, may still do so, or never will. */
  unknown(): void;
}

/** The number of calls with each outcome. */
export interface HistoryCounts {
  readonly answered: number;
  readonly notApplied: number;
  readonly unknown: number;
}

export class History {
  readonly #operations: Operation[] = [];
  readonly #open = new Map<number, Omit<Operation, "returnedAt" | "answer">>();
  readonly #counts = { answered: 0, notApplied: 0, unknown: 0 };
  #time = 0;
  #nextId = 0;

  /** Records the start of a call. Call it before sending the request. */
  invoke(process: string, key: string, action: Action): RecordedCall {
    const id = this.#nextId++;
    const begun = { id, process, key, action, invokedAt: this.#time++ };
    this.#open.set(id, begun);
    const end = (how: keyof HistoryCounts, operation: Operation | undefined): void => {
      if (!this.#open.delete(id)) throw new Error(`operation ${id} has ended before`);
      this.#counts[how] += 1;
      if (operation !== undefined) this.#operations.push(operation);
    };
    return {
      answered: (answer = {}) => end("answered", { ...begun, returnedAt: this.#time++, answer }),
      // An operation without effect or answer constrains nothing.
      notApplied: () => end("notApplied", undefined),
      unknown: () => end("unknown", unknownOf(begun)),
    };
  }

  get counts(): HistoryCounts {
    return { ...this.#counts };
  }

  /** All operations so far; those in flight count as unknown. A get without an answer is left out. */
  operations(): readonly Operation[] {
    const open = [...this.#open.values()].map(unknownOf);
    return [...this.#operations, ...open.filter((operation) => operation !== undefined)];
  }
}

function unknownOf(begun: Omit<Operation, "returnedAt" | "answer">): Operation | undefined {
  if (begun.action.kind === "get") return undefined;
  return { ...begun, returnedAt: Number.POSITIVE_INFINITY, answer: undefined };
}
