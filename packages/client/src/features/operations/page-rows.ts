/**
 * An async iterator over the decoded rows of a scan's pages. It is written by hand, because an async
 * generator would allocate three promises for each row.
 */
import { isThenable, SKIPPED } from "@titan/kv-common";
import { nothing } from "../../model/call-scope.js";

/** A page with the function that converts its items. */
export interface Page<Item, Row> {
  readonly items: readonly Item[];
  readonly decode: (item: Item) => Row | typeof SKIPPED;
}

/**
 * Behaves as an async generator: calls are answered in order, an item is converted when it is asked
 * for, and a conversion that throws ends the pages.
 */
export class PageRows<Item, Row> implements AsyncIterableIterator<Row> {
  readonly #pages: AsyncGenerator<Page<Item, Row>, void>;
  #page: Page<Item, Row> | undefined;
  #at = 0;
  /** Settles once the last call that had to wait is answered. */
  #waiting: Promise<void> | undefined;

  constructor(pages: AsyncGenerator<Page<Item, Row>, void>) {
    this.#pages = pages;
  }

  next(): Promise<IteratorResult<Row>> {
    if (this.#waiting !== undefined) return this.#wait(this.#waiting.then(() => this.#next()));
    const result = this.#next();
    return isThenable(result) ? this.#wait(result) : Promise.resolve(result);
  }

  async return(value?: unknown): Promise<IteratorResult<Row>> {
    await this.#wait(this.#waiting?.then(() => this.#end()) ?? this.#end());
    return { done: true, value: await value };
  }

  async throw(error?: unknown): Promise<IteratorResult<Row>> {
    await this.return();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #next(): IteratorResult<Row> | Promise<IteratorResult<Row>> {
    const page = this.#page;
    if (page === undefined) return this.#nextPage();
    try {
      while (this.#at < page.items.length) {
        const value = page.decode(page.items[this.#at++] as Item);
        if (value === SKIPPED) continue;
        if (!isThenable(value)) return { done: false, value };
        // Like `yield`, it waits for a promise that a codec returns.
        return Promise.resolve(value).then(
          (row) => ({ done: false, value: row }),
          (error: unknown) => this.#fail(error),
        );
      }
    } catch (error) {
      return this.#fail(error);
    }
    return this.#nextPage();
  }

  async #nextPage(): Promise<IteratorResult<Row>> {
    this.#page = undefined;
    const { done, value } = await this.#pages.next();
    if (done === true) return { done, value: undefined };
    this.#page = value;
    this.#at = 0;
    return this.#next();
  }

  async #end(): Promise<void> {
    this.#page = undefined;
    await this.#pages.return();
  }

  async #fail(reason: unknown): Promise<never> {
    await this.#end().catch(nothing);
    throw reason;
  }

  #wait<Answer>(answer: Promise<Answer>): Promise<Answer> {
    const forget = (): void => {
      if (this.#waiting === waiting) this.#waiting = undefined;
    };
    const waiting = answer.then(forget, forget);
    this.#waiting = waiting;
    // Return a derived promise, so that a rejection which the caller ignores is reported as unhandled.
    return answer.then((result) => result);
  }
}

// Inherits what the runtime gives to all async iterators, such as `Symbol.asyncDispose`.
const asyncGenerators = Object.getPrototypeOf(async function* () {}.prototype) as object;
Object.setPrototypeOf(PageRows.prototype, Object.getPrototypeOf(asyncGenerators) as object);
