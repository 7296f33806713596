/**
 * Decides how many pages of a scan one response may contain. A client with high latency asks for
 * several pages to save round trips, and gets them if the node's memory budget has enough room.
 */

import { type ReadMemory, Reservation } from "./memory-budget.js";

/** Extra pages may fill the budget only up to this fraction, so that they never delay other calls. */
const BUDGET_SHARE = 0.25;

/**
 * Reserves the pages beyond the first while `read` runs.
 * @param pageBytes the memory that one page takes
 */
export async function withPages<Response>(
  memory: ReadMemory | undefined,
  wantedPages: number,
  pageBytes: number,
  read: (pages: number) => Promise<Response>,
): Promise<Response> {
  if (wantedPages < 2 || !(memory instanceof Reservation)) return read(1);
  const { fullBytes, heldBytes } = memory.budget;
  const spareBytes = Math.max(0, BUDGET_SHARE * fullBytes - heldBytes);
  const further = Math.floor(Math.min(wantedPages - 1, spareBytes / pageBytes));
  const part = memory.part();
  if (!part.take(further * pageBytes)) return read(1);
  try {
    return await read(1 + further);
  } finally {
    part.release();
  }
}
