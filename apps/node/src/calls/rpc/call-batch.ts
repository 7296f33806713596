/**
 * Starts all calls that arrive in one event loop iteration together. Node.js drains its microtasks
 * after each socket event, so calls from separate connections could otherwise share neither a read of a
 * shard nor a write to a peer.
 */

/** Bounds the requests that are held before admission, and the delay of the first. */
export const MAX_BATCH_CALLS = 128;

interface Startable {
  /** Must not throw. */
  serve(): void;
}

export class CallBatch {
  #calls: Startable[] = [];
  #isDue = false;

  add(call: Startable): void {
    if (this.#calls.push(call) >= MAX_BATCH_CALLS) return this.flush();
    if (this.#isDue) return;
    this.#isDue = true;
    setImmediate(this.#endTurn);
  }

  flush(): void {
    const calls = this.#calls;
    this.#calls = [];
    for (const call of calls) call.serve();
  }

  readonly #endTurn = (): void => {
    this.#isDue = false;
    this.flush();
  };
}
