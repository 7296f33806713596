/**
 * When a task fails, turbo ends the others and prints their output after it, which buries the
 * failure. This keeps the end of each task's output, so that the failed one's can come last.
 */
import { stripVTControlCharacters } from "node:util";

const KEPT_LINES = 80;

export class FailedOutput {
  /** @type {Map<string, string[]>} by the prefix that turbo gives a task's lines */
  #tails = new Map();
  /** @type {string[]} */
  #failed = [];

  /** @param {string} line of turbo's output */
  add(line) {
    const plain = stripVTControlCharacters(line);
    const failed = /^\s*Failed:\s+(.+)/.exec(plain)?.[1];
    if (failed !== undefined) this.#failed = failed.replaceAll("#", ":").split(", ");
    const task = /^(\S+): /.exec(plain)?.[1];
    if (task === undefined) return;
    this.#tails.set(task, [...(this.#tails.get(task) ?? []), line].slice(-KEPT_LINES));
  }

  /** @returns {string[]} the last lines of each task that failed */
  lines() {
    return this.#failed.flatMap((task) => this.#tails.get(task) ?? []);
  }
}
