/**
 * A call of the program may be made of several inner calls, each of which gets the time that is left as
 * its `timeoutMs`. Their options refer to the whole call, so that a timeout names the program's deadline.
 */
import { PART_OF, type PartOptions } from "./collections-contract.js";

/** The timeout that the program gave, for error messages. `undefined` means the default. */
export function statedTimeoutMs(options: PartOptions | undefined): number | undefined {
  return options?.[PART_OF]?.statedTimeoutMs ?? options?.timeoutMs;
}

/**
 * Derives the options of an inner call from those of the whole call, whose deadline is `timeoutMs`.
 * The inner call's timeout is `leftMs`.
 */
export function withTimeLeft<Options extends PartOptions>(
  options: Options | undefined,
  timeoutMs: number,
  leftMs: number,
): Options {
  const whole = options?.[PART_OF] ?? { statedTimeoutMs: timeoutMs };
  return { ...(options as Options), timeoutMs: leftMs, [PART_OF]: whole };
}
