/** Shorthands for `toBitcaskError`. Their messages read "cannot `action` `file`: …". */
import type { BitcaskError } from "../errors.js";
import { toBitcaskError } from "../system/io-errors.js";

export function readFailure(error: unknown, action: string, file: string): BitcaskError {
  return toBitcaskError(error, { action, file, otherwise: "BITCASK_READ_FAILED" });
}

export function writeFailure(
  error: unknown,
  action: string,
  file: string,
  outcome?: "not-applied",
): BitcaskError {
  const context = { action, file, otherwise: "BITCASK_WRITE_FAILED" } as const;
  return toBitcaskError(error, outcome === undefined ? context : { ...context, outcome });
}
