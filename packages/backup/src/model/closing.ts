/**
 * Closes an input at the end of an `await using` block. A failure to close it loses no data, and is
 * ignored, so that it cannot hide the block's own error. It is not for anything that must be durable.
 */
export function closing(input: { close(): Promise<void> } | undefined): AsyncDisposable {
  return { [Symbol.asyncDispose]: async () => input?.close().catch(() => {}) };
}
