/** The loaded part of a folder, in key order. */
import type { ListItem, ResponseOf } from "./api.js";
import type { Bytes } from "./bytes.js";

export type Row = ListItem & { readonly path: Bytes; readonly readAtMs: number };

export interface Listing {
  readonly rows: readonly Row[];
  /** The first key of the part that is not loaded yet, or undefined if all is loaded. */
  readonly next: Bytes | undefined;
}

/** Replaces the range that a page covers, which either extends the listing or refreshes a part. */
export function mergePage(
  listing: Listing | undefined,
  start: Bytes,
  page: ResponseOf<"list">,
  readAtMs: number,
): Listing {
  const { rows = [], next } = listing ?? {};
  const end = page.next === undefined ? undefined : atob(page.next);
  const before = rows.filter(({ path }) => path < start);
  const fresh = page.items.map((item) => ({ ...item, path: atob(item.key), readAtMs }));
  const after = end === undefined ? [] : rows.filter(({ path }) => path >= end);
  return { rows: [...before, ...fresh, ...after], next: after.length > 0 ? next : end };
}

/** Completes a listing of names with the sizes that an earlier one has. */
export function withKnownSizes(names: Listing, earlier: Listing | undefined): Listing {
  const known = new Map(earlier?.rows.map((row) => [row.path, row]));
  const rows = names.rows.map((row) => {
    const before = known.get(row.path);
    return row.kind === "key" && before?.kind === "key" ? { ...row, size: before.size } : row;
  });
  return { ...names, rows };
}

/** The path up to and including its last delimiter, or its last `#` after a name. */
export function folderOf(path: Bytes, delimiter: Bytes): Bytes {
  if (delimiter === "") return "";
  const at = path.lastIndexOf(delimiter);
  const end = at < 0 ? 0 : at + delimiter.length;
  const hashAt = path.lastIndexOf("#");
  return path.slice(0, hashAt > end ? hashAt + 1 : end);
}
