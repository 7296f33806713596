/** The error for an invalid import file, and the position in the file that it names. */

/** A position in an input file. Both numbers count from 1. */
export interface Position {
  readonly line: number;
  /** The number of the entry in a JSON array or object, where one line can hold many. */
  readonly item?: number | undefined;
}

export function positionText({ line, item }: Position): string {
  return item === undefined ? `line ${line}` : `line ${line}, entry ${item}`;
}

/** An input file is invalid or ambiguous. The message is one line that is safe on a terminal. */
export class InputError extends Error {
  override readonly name: string = "InputError";

  constructor(reason: string, position?: Position, options?: ErrorOptions) {
    const prefix = position === undefined ? "" : `${positionText(position)}: `;
    super(prefix + reason.replaceAll(/\p{Cc}+/gu, " "), options);
  }
}

/** Refuses an input of which a part cannot be stored. */
export function lossError(loss: string, position?: Position): InputError {
  return new InputError(`${loss}; to import it anyway, pass --accept-loss`, position);
}

/** Quotes the beginning of `text` for a message. */
export function excerpt(text: string): string {
  return JSON.stringify(text.length > 40 ? `${text.slice(0, 40)}…` : text);
}

/**
 * Returns the last line that is completely read once the entry at this position has been read. An
 * entry of a JSON array or object may share its line with the next entry, so that line does not
 * count.
 */
export function lastCompleteLine({ line, item }: Position): number {
  return item === undefined ? line : line - 1;
}
