/** The exit codes are public API: scripts test them. */
export const EXIT = Object.freeze({
  /** Done. Also when the reader of the output went away early, as in `titan scan | head -1`. */
  ok: 0,
  /** The server refused, its answer made no sense, or something unforeseen happened. */
  failed: 1,
  /** An argument or an input is wrong. Nothing was sent, unless `import` says otherwise. */
  usage: 2,
  /** The key is not there. */
  notFound: 3,
  /** No server could be reached, or none answered in time. A write did not happen. */
  unavailable: 4,
  /** It is not known whether the write happened. */
  unknown: 5,
  /** `cas`: the key was not as expected; nothing was changed. */
  conditionNotMet: 6,
  /** `doctor`: there is a problem. */
  problemFound: 7,
  // `lock` also passes on its command's exit code, so its own are numbers that few commands use.
  /** `lock`: not free in time; the command was not run. */
  lockNotFree: 121,
  /** `lock`: lost while the command ran, which was ended. */
  lockLost: 122,
  /** `lock`: the command could not be run. Shells use this number too. */
  commandNotRun: 126,
  /** `lock`: there is no such command. Shells use this number too. */
  commandNotFound: 127,
  /** Ended by Ctrl-C. */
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
