/** A filter by state searches only a few jobs for each page. The rest is read when the user asks. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo } from "preact/hooks";
import type { Page } from "../../model/api.js";
import { formatDate } from "../../model/quantities.js";
import { notify } from "../../ui/dialog.js";
import type { Paging } from "../../ui/pager.js";

interface SearchProps {
  /** The page on which the search has stopped. */
  page: Page<unknown> & { searchedToMs: number };
  load: (cursor: string, signal: AbortSignal) => Promise<Page<unknown>>;
  paging: Paging;
}

export function SearchFurther({ page, load, paging }: SearchProps): VNode {
  /** How far the running search has come. */
  const reachedMs = useSignal<number | undefined>(undefined);
  const lifetime = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => lifetime.abort(), []);

  /** Goes to the next page that has a row, or else to the last one. */
  const search = async (): Promise<void> => {
    if (reachedMs.value !== undefined) return;
    reachedMs.value = page.searchedToMs;
    try {
      for (let { cursor } = page; cursor !== undefined;) {
        const next = await load(cursor, lifetime.signal);
        if (next.rows.length > 0 || next.cursor === undefined) {
          return paging.setTrail([...paging.trail, cursor]);
        }
        reachedMs.value = next.searchedToMs;
        cursor = next.cursor;
      }
    } catch (error) {
      if (!lifetime.signal.aborted)
        notify(`The search failed: ${(error as Error).message}`, "problem");
    } finally {
      reachedMs.value = undefined;
    }
  };

  const isBusy = reachedMs.value !== undefined;
  return (
    <div class="pager row spread">
      <span role="status">
        {page.rows.length === 0 ? "None" : "No others"} found among the jobs up to{" "}
        {formatDate(reachedMs.value ?? page.searchedToMs)}. Later jobs have not been searched.
      </span>
      <button type="button" aria-disabled={isBusy} onClick={() => void search()}>
        {isBusy ? "Searching…" : "Search further"}
      </button>
    </div>
  );
}
