/** Where a browser lacks this symbol, bundlers compile `await using` to look for the registered one. */
export const ASYNC_DISPOSE: typeof Symbol.asyncDispose =
  Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");
