/** Lines of a byte stream, with a bound on how long one may be. */

import { Buffer } from "node:buffer";
import { decodeText, MAX_RECORD_LENGTH } from "@titan/kv-common/import";
import { UsageError } from "../errors.js";

/** One line without its end, `\n`, `\r\n` or `\r`. `number` counts from 1. */
export interface Line {
  readonly number: number;
  readonly text: string;
}

/**
 * Gives the lines of `chunks` as they come; the last one need not be ended.
 * @throws UsageError for a line that is longer than `maxBytes`; InputError for invalid text
 */
export async function* linesOf(
  chunks: AsyncIterable<Uint8Array>,
  maxBytes = MAX_RECORD_LENGTH,
): AsyncGenerator<Line> {
  let text = "";
  let bytes = 0;
  let number = 1;
  const take = (): Line => {
    const line = { number: number++, text: text.endsWith("\r") ? text.slice(0, -1) : text };
    text = "";
    bytes = 0;
    return line;
  };
  for await (const chunk of decodeText(chunks)) {
    for (const [index, piece] of chunk.split("\n").entries()) {
      if (index > 0) yield take();
      bytes += Buffer.byteLength(piece);
      if (bytes > maxBytes) throw new UsageError(`line ${number} has more than ${maxBytes} bytes`);
      text += piece;
    }
  }
  if (number === 1 && text.endsWith("\r")) {
    // The only line end is CR. Elsewhere, a lone CR may belong to a value.
    const pieces = text.slice(0, -1).split("\r");
    for (const piece of pieces) yield { number: number++, text: piece };
  } else if (text !== "") yield take();
}
