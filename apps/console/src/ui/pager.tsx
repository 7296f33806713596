/** Pages through a list by cursors. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";

export interface Paging {
  /** Where the current page begins. */
  readonly cursor: string | undefined;
  /** The cursors of the pages from the second to the current one. */
  readonly trail: readonly string[];
  setTrail(trail: readonly string[]): void;
}

export function usePaging(): Paging {
  const [trail, setTrail] = useState<readonly string[]>([]);
  return { cursor: trail.at(-1), trail, setTrail };
}

interface PagerProps {
  paging: Paging;
  /** Where the next page begins, if there is one. */
  next: string | undefined;
  children?: ComponentChildren;
}

export function Pager({ paging, next, children }: PagerProps): VNode {
  const { trail } = paging;
  return (
    <footer class="pager row spread">
      <div class="row">{children}</div>
      <div class="row">
        <span class="muted small">Page {trail.length + 1}</span>
        <button
          type="button"
          aria-disabled={trail.length === 0}
          onClick={() => paging.setTrail(trail.slice(0, -1))}
        >
          Previous
        </button>
        <button
          type="button"
          aria-disabled={next === undefined}
          onClick={() => next !== undefined && paging.setTrail([...trail, next])}
        >
          Next
        </button>
      </div>
    </footer>
  );
}
