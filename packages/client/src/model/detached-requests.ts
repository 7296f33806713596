/**
 * Lets a cleanup *detach* a request, so that it no longer keeps the process alive. A request is
 * identified by its signal. Its connection says how to detach it; otherwise nothing has to be done.
 */

/** A function that detaches the request, or `"abort"` if only its end does. */
type Detacher = (() => void) | "abort";

const detachers = new WeakMap<AbortSignal, Detacher>();

export function setDetacher(signal: AbortSignal, detacher: Detacher): void {
  detachers.set(signal, detacher);
}

export function detacherOf(signal: AbortSignal): Detacher | undefined {
  return detachers.get(signal);
}
