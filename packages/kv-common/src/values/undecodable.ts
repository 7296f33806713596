/** Keeps one undecodable entry from blocking the other entries of a read or a `take`. */
import { escapeControls, guardListener, reasonOf } from "@titan/platform";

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
      report(error as never, entry);
      return SKIPPED;
    }
  };
}

interface TakeSteps<Raw, Row> {
  /** Takes one batch of entries. Only the first batch may wait for entries to arrive. */
  take(isFirst: boolean): Promise<readonly Raw[]>;
  decode(entry: Raw): Row;
  /** The error for a batch that was taken but cannot be returned. */
  failure(error: unknown, taken: readonly RawEntry[]): unknown;
}

/**
 * Takes batches until one has an entry that decodes, and returns those entries. Without `onError`,
 * it fails if no entry decodes. It also fails if an undecodable entry was removed instead of held,
 * since only the error can still deliver that entry.
 */
export async function takeDecodable<Raw extends RawEntry, Row>(
  options: { readonly holdMs?: number | undefined; readonly onError?: OnError | undefined },
  steps: TakeSteps<Raw, Row>,
): Promise<Row[]> {
  const { holdMs, onError } = options;
  let first: { readonly error: unknown; readonly batch: readonly Raw[] } | undefined;
  let batch: readonly Raw[] = [];
  const remember = (error: unknown): void => {
    first ??= { error, batch };
  };
  const decode = skippingErrors((entry: Raw) => steps.decode(entry), onError ?? remember);
  const hasRemovedBad = (): boolean => first !== undefined && holdMs === undefined;
  let rows: Row[] = [];
  for (let round = 0; round < MAX_TAKE_ROUNDS && rows.length === 0 && !hasRemovedBad(); round++) {
    // The first round has already taken entries, so a later round must not fail the call with the
    // outcome "not-applied".
    batch = await (round === 0 ? steps.take(true) : steps.take(false).catch(emptyIfNotApplied));
    if (batch.length === 0) break;
    rows = batch.map(decode).filter((row): row is Row => row !== SKIPPED);
  }
  if (first === undefined) return rows;
  if (rows.length === 0 || hasRemovedBad()) {
    throw steps.failure(
      first.error,
      first.batch.map(({ key, value }) => ({ key, value })),
    );
  }
  const message = `take() skipped an entry, which stays stored: ${escapeControls(reasonOf(first.error))}`;
  process.emitWarning(`${message}; handle such entries with onError`, "TitanValueWarning");
  return rows;
}

function emptyIfNotApplied(error: unknown): [] {
  if ((error as { outcome?: unknown } | undefined)?.outcome === "not-applied") return [];
  throw error;
}
