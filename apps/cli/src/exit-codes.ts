/** The exit codes are public API: scripts test them. */
export const EXIT = Object.freeze({
  /** Success. A reader may end a listing early, as in `titan scan | head -1`; an export or a backup then fails. */
  ok: 0,
  /** The server rejected the request, a `bench` call failed, or an unexpected error occurred. */
  failed: 1,
  /** An argument or an input is invalid. Nothing was sent, unless `import` says otherwise. */
  usage: 2,
  /** The key, collection, record, queue, job or dead letter does not exist. */
  notFound: 3,
  /** No server was reachable or responded in time, and the write was not applied. A command of many writes says how far it came. */
  unavailable: 4,
  /** The outcome of the write is unknown, since a lost request and a lost response look the same. Check before retrying. */
  unknown: 5,
  /** `cas`, `txn`, `records put`: a condition was not met. */
  conditionNotMet: 6,
  /** `doctor`, `records verify` and `rebuild`: there is a problem. */
  problemFound: 7,
  // `lock` also passes on its command's exit code, so its own are numbers that few commands use.
  /** `lock`: not acquired in time; the command was not run. */
  lockNotFree: 121,
  /** `lock`: the lock was lost, and the command was terminated. */
  lockLost: 122,
  /** `lock`: processes outlived the command for too long, and were terminated. */
  lockChildrenOverdue: 123,
  /** `lock`: the command could not be run. Shells use this number too. */
  commandNotRun: 126,
  /** `lock`: there is no such command. Shells use this number too. */
  commandNotFound: 127,
  /** Interrupted by Ctrl-C. */
  interrupted: 130,
} as const);

declare const brand: unique symbol;
/** The exit code of a command that `lock` has run, 0 to 255. */
type ChildExitCode = number & { readonly [brand]: "ChildExitCode" };

export type ExitCode = (typeof EXIT)[keyof typeof EXIT] | ChildExitCode;

export function toChildExitCode(code: number): ChildExitCode {
  if (Number.isInteger(code) && code >= 0 && code <= 255) return code as ChildExitCode;
  throw new RangeError(`not an exit code: ${code}`);
}
