/** Makes the writes that follow an adapter's `clear()` wait until it has finished. */
export class Clears {
  /** Set until the last `clear()` has ended. Writes await it, and so continue in their order. */
  pending: Promise<void> | undefined;

  run(clear: () => Promise<void>): Promise<void> {
    const result = this.pending?.then(clear) ?? clear();
    const pending = result.catch(() => undefined);
    this.pending = pending;
    // This runs directly before the waiting writes, so no new one can overtake them.
    void pending.then(() => {
      if (this.pending === pending) this.pending = undefined;
    });
    return result;
  }
}
