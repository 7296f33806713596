/** A line at the bottom of a terminal that changes in place, such as a progress bar. */
import type { Output } from "./output.js";

/** Moves the cursor to the first column and erases the line. */
const CLEAR = "\r\u001b[K";
const USUAL_COLUMNS = 80;

export class StatusLine {
  readonly #output: Output;
  readonly #columns: number | undefined;
  #isShown = false;

  /** @param columns is the terminal's width, or `undefined` to show nothing */
  constructor(output: Output, columns: number | undefined) {
    this.#output = output;
    this.#columns = columns;
  }

  /** Replaces what is shown; `""` takes it away. Fails as {@link Output.write} does. */
  async show(text: string): Promise<void> {
    if (this.#columns === undefined) return;
    if (text === "") return this.clear();
    this.#isShown = true;
    // A line that wraps could not be erased. Some terminals report a width of 0.
    const room = (this.#columns || USUAL_COLUMNS) - 1;
    await this.#output.write(`${CLEAR}${text.slice(0, room)}`);
  }

  /** Erases the line, so that other text can be written there. */
  async clear(): Promise<void> {
    if (!this.#isShown) return;
    this.#isShown = false;
    await this.#output.write(CLEAR);
    await this.#output.flush();
  }
}
