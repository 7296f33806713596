/**
 * Defines the object that simulated services replicate, and checks the results that their callers
 * get.
 */

import { reasonOf } from "@titan/platform";
import type { Service } from "../service/api.js";
import { isRaftServiceError } from "../service/errors.js";
import type { Checker } from "./checker.js";

export interface Journal {
  readonly operations: number[];
}

export interface Append {
  readonly operation: number;
  /** If true, `apply` throws after it has changed the state. */
  readonly fails: boolean;
}

export type JournalService = Service<Journal, Append, number>;

const EXPECTED_CODES = ["RAFT_SERVICE_TIMEOUT", "RAFT_SERVICE_REMOVED", "RAFT_SERVICE_CLOSED"];

export class ServiceChecker {
  acknowledged = 0;
  readonly #checker: Checker;
  /** The operation at each position of the journal, as recorded by the first member to apply it. */
  readonly #applied: number[] = [];
  readonly #refused = new Set<number>();
  #lastOperation = 0;
  /** The longest journal that any caller has seen. */
  #seen = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  readonly apply = ({ operations }: Journal, { operation, fails }: Append): number => {
    const length = operations.push(operation);
    if (fails) throw new Error(`operation ${operation} fails`);
    const known = this.#applied[length - 1];
    if (known === undefined && this.#applied.includes(operation)) {
      this.#checker.report("exactly-once", `operation ${operation} is applied twice`);
    } else if ((known ?? operation) !== operation) {
      this.#checker.report(
        "state-machine-safety",
        `operation ${length} is ${known} and ${operation}`,
      );
    }
    this.#applied[length - 1] = operation;
    if (this.#refused.has(operation)) this.#reportRefused(operation);
    return length;
  };

  /** @returns whether the command was acknowledged */
  async execute(service: JournalService, fails: boolean, timeoutMs: number): Promise<boolean> {
    const operation = ++this.#lastOperation;
    const before = this.#seen;
    try {
      const length = await service.execute({ operation, fails }, { timeoutMs });
      if (this.#applied[length - 1] !== operation) {
        this.#checker.report("acknowledged-durable", `operation ${operation} returned ${length}`);
      }
      this.#observe(length, before + 1);
      this.acknowledged += 1;
      return true;
    } catch (error) {
      if (fails && reasonOf(error).endsWith(`operation ${operation} fails`)) return false;
      this.expectFailure(error);
      if (!isRaftServiceError(error) || error.outcome !== "not-applied") return false;
      this.#refused.add(operation);
      if (this.#applied.includes(operation)) this.#reportRefused(operation);
      return false;
    }
  }

  async read(service: JournalService, timeoutMs: number): Promise<void> {
    const before = this.#seen;
    try {
      const { operations } = await service.read(undefined, { timeoutMs });
      if (operations.some((operation, at) => operation !== this.#applied[at])) {
        this.#checker.report("state-machine-safety", `a read returned ${operations.join()}`);
      }
      this.#observe(operations.length, before);
    } catch (error) {
      this.expectFailure(error);
    }
  }

  /** Reports an error unless faults explain it, or it has the code `also`. */
  expectFailure(error: unknown, also = ""): void {
    if (isRaftServiceError(error) && [...EXPECTED_CODES, also].includes(error.code)) return;
    this.#checker.report("no-failure", reasonOf(error));
  }

  #observe(length: number, min: number): void {
    if (length < min) {
      this.#checker.report("linearizable-reads", `a call saw ${length} operations, not ${min}`);
    }
    this.#seen = Math.max(this.#seen, length);
  }

  #reportRefused(operation: number): void {
    this.#checker.report("refused-not-applied", `operation ${operation} was refused, and applied`);
  }
}
