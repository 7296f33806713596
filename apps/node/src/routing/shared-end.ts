/** The end of something that many work for: a signal that all of them listen to. */
import { setMaxListeners } from "node:events";

export interface SharedEnd {
  readonly signal: AbortSignal;
  /** Idempotent. */
  abort(): void;
}

/** For as many listeners as there are shards, peers or calls. Each takes its own back, so Node need not warn. */
export function sharedController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Ends also when `outer` does, with its reason. */
export function endOf(outer: AbortSignal | undefined): SharedEnd {
  const controller = sharedController();
  const { signal } = controller;
  const onAbort = (): void => end.abort();
  const end = {
    signal,
    abort: (): void => {
      outer?.removeEventListener("abort", onAbort);
      controller.abort(outer?.reason);
    },
  };
  if (outer?.aborted === true) end.abort();
  else outer?.addEventListener("abort", onAbort, { once: true });
  return end;
}
