/** Scans whose rows are converted. A conversion that throws ends the scan and releases its view. */

export async function* mapScan<T, U>(
  rows: AsyncIterable<T>,
  convert: (row: T) => U,
): AsyncIterableIterator<U> {
  for await (const row of rows) yield convert(row);
}

export function* mapScanSync<T, U>(rows: Iterable<T>, convert: (row: T) => U): IterableIterator<U> {
  for (const row of rows) yield convert(row);
}
