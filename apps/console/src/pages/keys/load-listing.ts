/** Reads a folder. Every refresh checks the names of all loaded rows, and the sizes of those in view. */
import type { RequestOf, ResponseOf } from "../../model/api.js";
import type { Bytes } from "../../model/bytes.js";
import { type Listing, mergePage, withKnownSizes } from "../../model/listing.js";

export const MAX_ROWS = 10_000;
/** Rows above and below the view that are kept loaded and current. */
export const MARGIN = 20;
const PAGE_ROWS = 100;
const MAX_NAME_ROWS = 1000;
/** Large values make pages short, so the view may span several. */
const MAX_VIEW_PAGES = 5;

export interface View {
  readonly first: number;
  readonly last: number;
}

export interface Folder {
  readonly start: Bytes;
  /** A key whose row must be loaded, or empty. */
  readonly selected: Bytes;
  list(page: Pick<RequestOf<"list">, "start" | "limit" | "namesOnly">): Promise<ResponseOf<"list">>;
}

/** Where the next page begins, if it is needed now. */
export function nextPage({ rows, next }: Listing, view: View): Bytes | undefined {
  return rows.length < MAX_ROWS && view.last + MARGIN >= rows.length ? next : undefined;
}

export async function extend(folder: Folder, listing: Listing, view: View): Promise<Listing> {
  const start = nextPage(listing, view);
  return start === undefined ? listing : readPage(folder, listing, start);
}

export async function refresh(
  folder: Folder,
  previous: Listing | undefined,
  view: View,
): Promise<Listing> {
  const count = previous?.rows.length ?? 0;
  if (count <= PAGE_ROWS) {
    const listing = await readPage(folder, undefined, folder.start);
    if (covers(listing, count, folder.selected)) return listing;
  }
  let listing = withKnownSizes(await readNames(folder, count), previous);
  const bottom = listing.rows[view.last]?.path ?? listing.rows.at(-1)?.path ?? "";
  const top = view.first > MARGIN ? listing.rows[view.first - MARGIN]?.path : undefined;
  let start: Bytes | undefined = top ?? folder.start;
  for (let pages = 0; pages < MAX_VIEW_PAGES && start !== undefined && start <= bottom; pages++) {
    const page: ResponseOf<"list"> = await folder.list({ start: btoa(start) });
    listing = mergePage(listing, start, page, Date.now());
    start = page.next === undefined ? undefined : atob(page.next);
  }
  return extend(folder, listing, view);
}

function covers({ rows, next }: Listing, count: number, selected: Bytes): boolean {
  return next === undefined || rows.length >= MAX_ROWS || (rows.length >= count && next > selected);
}

async function readPage(
  folder: Folder,
  listing: Listing | undefined,
  start: Bytes,
): Promise<Listing> {
  return mergePage(listing, start, await folder.list({ start: btoa(start) }), Date.now());
}

async function readNames(folder: Folder, count: number): Promise<Listing> {
  let listing: Listing = { rows: [], next: folder.start };
  do {
    const start = listing.next as Bytes;
    const missing = count - listing.rows.length;
    const limit = missing > 0 ? Math.min(missing, MAX_NAME_ROWS) : MAX_NAME_ROWS;
    const page = await folder.list({ start: btoa(start), limit, namesOnly: true });
    listing = mergePage(listing, start, page, Date.now());
  } while (!covers(listing, count, folder.selected));
  return listing;
}
