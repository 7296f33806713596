/** A distant client asks for several pages in one response. It gets them while memory is plentiful. */

import { type ReadMemory, Reservation } from "../../model/memory-budget.js";

/** Further pages are granted only within this share of the budget, so that no call waits for them. */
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
