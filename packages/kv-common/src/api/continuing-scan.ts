import { classifyError } from "./errors.js";

/**
 * Continues a scan that loses its snapshot, on any backend and release.
 * @param scan starts after the row `last`, or else at the beginning
 */
export async function* continuingScan<Row>(
  scan: (last: Row | undefined) => AsyncIterable<Row>,
  after?: Row,
): AsyncGenerator<Row, void> {
  let last: Row | undefined;
  try {
    for await (last of scan(after)) yield last;
  } catch (error) {
    if (last === undefined || classifyError(error).kind !== "compacted") throw error;
    yield* continuingScan(scan, last);
  }
}
