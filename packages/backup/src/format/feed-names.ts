/**
 * The names of the objects of a feed (a continuous backup). Numbers are padded, so that listings
 * are in numeric order.
 */

export const FEED_FILE = "feed.titan";
export const IDLE_FILE = "idle";
/** The most cluster addresses that a catalog records. */
export const MAX_ENDPOINTS = 8;
export const DELTAS = "deltas/";
export const BASES = "bases/";
export const INDEX = "index/";

/** The facts about a base backup that are encoded in the name of its index entry. */
export interface BaseEntry {
  /** Its directory in `bases/`. */
  readonly name: string;
  readonly from: number;
  readonly ready: number;
  /** The time of the cut `ready`. */
  readonly readyMs: number;
  /**
   * The first cut of the gapless series that contains `from` and `ready`. It is 0 if a gap
   * interrupted the backup, so that no cut can be restored from it.
   */
  readonly run: number;
  readonly isFull: boolean;
}

const DELTA = /^deltas\/(\d{9})\/(\d{3})(\.[\da-f]+\.\d+)?$/;
const BASE = /^(\d{12})-[\da-f]+-(full|incremental)$/;
const ENTRY = /^index\/(\d{12})-(\d+)-(\d+)\.(.+)$/;

function padded(sequence: number): string {
  return String(sequence).padStart(12, "0");
}

/** A directory has a thousand deltas, so no listing is long. */
export function deltaName(sequence: number): string {
  const digits = padded(sequence);
  return `${DELTAS}${digits.slice(0, -3)}/${digits.slice(-3)}`;
}

export function partName(sequence: number, id: string, part: number): string {
  return `${deltaName(sequence)}.${id}.${part}`;
}

/** @returns undefined for a name that is neither a delta's nor a part's */
export function parseDeltaName(name: string): { sequence: number; isPart: boolean } | undefined {
  const match = DELTA.exec(name);
  if (match === null) return undefined;
  return { sequence: Number(`${match[1]}${match[2]}`), isPart: match[3] !== undefined };
}

export function baseName(from: number, id: string, isFull: boolean): string {
  return `${padded(from)}-${id}-${isFull ? "full" : "incremental"}`;
}

/**
 * The name of a marker that exists while a base is being written, since S3 listings omit unfinished
 * uploads.
 */
export function pendingName(base: string): string {
  return `${BASES}${base}.pending`;
}

/** The cut after which a base began; undefined if the name is not that of a base. */
export function startOfBase(name: string): number | undefined {
  const from = BASE.exec(name)?.[1];
  return from === undefined ? undefined : Number(from);
}

export function isFullBase(name: string): boolean {
  return name.endsWith("-full");
}

export function entryName({ ready, readyMs, run, name }: BaseEntry): string {
  return `${INDEX}${padded(ready)}-${readyMs}-${run}.${name}`;
}

export function parseEntryName(entry: string): BaseEntry | undefined {
  const [, ready, readyMs, run, name = ""] = ENTRY.exec(entry) ?? [];
  const [, from] = BASE.exec(name) ?? [];
  if (from === undefined) return undefined;
  return {
    name,
    from: Number(from),
    ready: Number(ready),
    readyMs: Number(readyMs),
    run: Number(run),
    isFull: isFullBase(name),
  };
}
