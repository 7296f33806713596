/** Reduces turbo's output to one line for each test suite, the reasons for skips, and the totals. */
import { stripVTControlCharacters } from "node:util";

const SUITE = /^(?:@titan\/([\w-]+):test|\/\/:test:(docs)):\s+Tests\s+(.+) \(\d+\)$/;
const SKIPPED = /^(?:@titan\/([\w-]+):test|\/\/:test:(docs)): (SKIPPED: .+)$/;
const TASKS = /^\s*Tasks:\s+(\d+) successful, (\d+) total/;

const row = (match, text) => `  ${(match[1] ?? match[2]).padEnd(11)} ${text}`;

export class TestTotals {
  /** @type {Map<string, number>} by outcome, such as "passed" */
  #tests = new Map();
  #tasks = "no";

  /**
   * @param {string} line of turbo's output
   * @returns {string | undefined} what to print for it
   */
  add(line) {
    const plain = stripVTControlCharacters(line);
    const tasks = TASKS.exec(plain);
    if (tasks !== null) this.#tasks = `${tasks[1]} of ${tasks[2]}`;
    const skipped = SKIPPED.exec(plain);
    if (skipped !== null) return row(skipped, skipped[3]);
    const suite = SUITE.exec(plain);
    if (suite === null) return undefined;
    const counts = suite[3].split(" | ");
    for (const count of counts) {
      const outcome = count.replace(/^\d+ /, "");
      this.#tests.set(outcome, (this.#tests.get(outcome) ?? 0) + Number.parseInt(count, 10));
    }
    return row(suite, counts.join(", "));
  }

  /** @param {number} seconds */
  summary(seconds) {
    const tests = [...this.#tests].map(([outcome, count]) => `${count} ${outcome}`).join(", ");
    return `Tests: ${tests || "none ran"}. Tasks: ${this.#tasks} succeeded. Time: ${Math.round(seconds)} s.`;
  }
}
