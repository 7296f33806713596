/** Compares the outcomes that callers were told with the writes that took effect. */
import type { Outcome } from "../list-append/transaction.js";
import type { Caller } from "../transactions/workload.js";

export class Outcomes {
  readonly #known = new Map<string, Outcome>();

  set(id: string, outcome: Outcome): void {
    this.#known.set(id, outcome);
  }

  acknowledged(): string[] {
    return [...this.#known].flatMap(([id, outcome]) => (outcome === "ok" ? id : []));
  }

  /** @param required the writes that were acknowledged before `found` was read */
  check(
    caller: Caller,
    source: string,
    found: Iterable<string>,
    required: readonly string[],
  ): void {
    const seen = new Set<string>();
    for (const id of found) {
      if (seen.has(id)) caller.fail("true outcomes", `${source} has ${id} twice`);
      if (this.#known.get(id) === "not-applied") {
        caller.fail("true outcomes", `${source} has ${id}, which was reported as not applied`);
      }
      seen.add(id);
    }
    const lost = required.find((id) => !seen.has(id));
    if (lost !== undefined)
      caller.fail("true outcomes", `${source} lacks the acknowledged ${lost}`);
  }
}
