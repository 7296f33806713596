/**
 * When a task fails, turbo ends the others and prints their output after it, which buries the
 * failure. This keeps the end of each task's output, so that the failed one's can come last.
 */
import { stripVTControlCharacters } from "node:util";

const KEPT_LINES = 80;
const KEPT_CAUSES = 4;
const CAUSE_LENGTH = 200;
/** The title of a failed test or seed, or the message of an error. */
const CAUSE = /^\s*(FAIL(ED)?\b|\w*Error:)/;
const TITLE = /^FAIL/;

export class FailedOutput {
  /** @type {Map<string, string[]>} by the prefix that turbo gives a task's lines */
  #tails = new Map();
  /** @type {Map<string, string[]>} by the same prefix */
  #causes = new Map();
  /** @type {string[]} */
  #failed = [];
  #keptLines;

  constructor(keptLines = KEPT_LINES) {
    this.#keptLines = keptLines;
  }

  /** @param {string} line of turbo's output */
  add(line) {
    const plain = stripVTControlCharacters(line);
    const failed = /^\s*Failed:\s+(.+)/.exec(plain)?.[1];
    if (failed !== undefined) this.#failed = failed.replaceAll("#", ":").split(", ");
    const task = /^(\S+): /.exec(plain)?.[1];
    if (task === undefined) return;
    this.#tails.set(task, [...(this.#tails.get(task) ?? []), line].slice(-this.#keptLines));
    const text = plain.slice(task.length + 2);
    if (!CAUSE.test(text)) return;
    const cause = text.trim().slice(0, CAUSE_LENGTH);
    const others = (this.#causes.get(task) ?? []).filter((one) => one !== cause);
    const all = [...others, cause];
    // Tests that pass can print errors too, which must not displace the titles of failed ones.
    const titles = all.filter((one) => TITLE.test(one)).slice(-KEPT_CAUSES);
    const errors = all.filter((one) => !TITLE.test(one)).slice(-KEPT_CAUSES);
    this.#causes.set(task, [...titles, ...errors]);
  }

  /** @returns {string[]} the last lines of each task that failed */
  lines() {
    return this.#failed.flatMap((task) => this.#tails.get(task) ?? []);
  }

  /** @returns {string[]} the last titles of failed tests and error messages of each task that failed */
  causes() {
    return this.#failed.flatMap((task) => this.#causes.get(task) ?? []);
  }
}
