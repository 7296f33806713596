/** Keeps one undecodable entry from blocking the other entries of a read or a `take`. */
import { escapeControls, guardListener, reasonOf } from "@titan/platform";
import { ownCopy } from "./values.js";

/** An entry as it is stored. `value` is empty in a read of keys only. */
export interface RawEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

type OnError = (error: never, entry: RawEntry) => unknown;

export const SKIPPED: unique symbol = Symbol("skipped");
/** Maximum number of batches that one `take` fetches in search of an entry that decodes. */
const MAX_TAKE_ROUNDS = 100;

/**
 * Wraps `decode`. If `onError` is given, a decoding error is passed to it, and the wrapper returns
 * `SKIPPED`.
 */
export function skippingErrors<Raw extends RawEntry, Row>(
  decode: (entry: Raw) => Row,
  onError: OnError | undefined,
): (entry: Raw) => Row | typeof SKIPPED {
  if (onError === undefined) return decode;
  if (typeof onError !== "function") throw new TypeError("onError must be a function");
  const report = guardListener("onError", onError);
  return (entry) => {
    try {
      return decode(entry);
    } catch (error) {
      report(error as never, { ...entry, key: ownCopy(entry.key), value: ownCopy(entry.value) });
      return SKIPPED;
    }
  };
}

interface TakeSteps<Raw, Row> {
  /**
   * Takes one batch of entries. It removes only those for which `decodes` is true, and holds the
   * others. Only the first batch may wait for entries to arrive.
   */
  take(isFirst: boolean, decodes: (entry: Raw) => boolean): Promise<readonly Raw[]>;
  decode(entry: Raw): Row;
}

type Decoded<Row> = { readonly row: Row } | { readonly error: unknown };

/**
 * Takes batches until one has an entry that decodes, and returns those entries. The others stay
 * stored. They are held, so later batches and calls get past them. Without `onError`, it fails if no
 * entry decodes.
 */
export async function takeDecodable<Raw extends RawEntry, Row>(
  onError: OnError | undefined,
  steps: TakeSteps<Raw, Row>,
): Promise<Row[]> {
  // Each entry is decoded once, so that what was removed is what is returned.
  const results = new Map<Raw, Decoded<Row>>();
  const resultOf = (entry: Raw): Decoded<Row> => {
    const result = results.get(entry) ?? tryDecoding(steps, entry);
    results.set(entry, result);
    return result;
  };
  const decodes = (entry: Raw): boolean => "row" in resultOf(entry);
  const rowOf = (entry: Raw): Row => {
    const result = resultOf(entry);
    if ("row" in result) return result.row;
    throw result.error;
  };
  let first: { readonly error: unknown } | undefined;
  const decode = skippingErrors(rowOf, onError ?? ((error: unknown) => (first ??= { error })));
  let rows: Row[] = [];
  for (let round = 0; round < MAX_TAKE_ROUNDS && rows.length === 0; round++) {
    const taking = steps.take(round === 0, decodes);
    // The failure of a later round must not hide the undecodable entries of the first.
    const batch = await (round === 0 ? taking : taking.catch(emptyIfNotApplied));
    if (batch.length === 0) break;
    rows = batch.map(decode).filter((row): row is Row => row !== SKIPPED);
    results.clear();
  }
  if (first === undefined) return rows;
  if (rows.length === 0) throw first.error;
  const message = `take() skipped an entry, which stays stored: ${escapeControls(reasonOf(first.error))}`;
  process.emitWarning(`${message}; handle such entries with onError`, "TitanValueWarning");
  return rows;
}

function tryDecoding<Raw, Row>(steps: TakeSteps<Raw, Row>, entry: Raw): Decoded<Row> {
  try {
    return { row: steps.decode(entry) };
  } catch (error) {
    return { error };
  }
}

function emptyIfNotApplied(error: unknown): [] {
  if ((error as { outcome?: unknown } | undefined)?.outcome === "not-applied") return [];
  throw error;
}
