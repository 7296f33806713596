/** A list of links that renders only the rows in view. The arrow keys move between them. */
import {
  defaultRangeExtractor,
  elementScroll,
  observeElementOffset,
  observeElementRect,
  Virtualizer,
} from "@tanstack/virtual-core";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useReducer, useRef, useState } from "preact/hooks";

const ROW_HEIGHT = 36;
const STEPS: Readonly<Record<string, number>> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: 10,
  PageUp: -10,
  End: Infinity,
  Home: -Infinity,
};

let hadFocus = false;

interface ListProps<Row> {
  rows: readonly Row[];
  /** The key of a row to scroll to. */
  selectedId: string;
  onRange: (first: number, last: number) => void;
  children: (row: Row, tabIndex: number) => VNode;
}

export function VirtualList<Row extends { key: string }>(props: ListProps<Row>): VNode {
  const { rows, selectedId, onRange, children } = props;
  const scroller = useRef<HTMLDivElement>(null);
  // Opening a folder replaces the list that had the focus.
  const needsFocus = useRef(hadFocus && document.activeElement?.matches("body, main") === true);
  const [activeId, setActiveId] = useState(selectedId);
  const active = Math.max(
    0,
    rows.findIndex((row) => row.key === activeId),
  );
  const virtualizer = useVirtualizer(() => scroller.current, rows.length, active);
  const items = virtualizer.getVirtualItems();
  const { startIndex = 0, endIndex = 0 } = virtualizer.range ?? {};
  useLayoutEffect(() => onRange(startIndex, endIndex), [startIndex, endIndex]);
  useLayoutEffect(() => {
    const index = rows.findIndex((row) => row.key === selectedId);
    if (index >= 0) virtualizer.scrollToIndex(index);
  }, [selectedId]);
  useLayoutEffect(() => {
    const { current } = scroller;
    return () => void (hadFocus = current?.contains(document.activeElement) === true);
  }, []);
  useLayoutEffect(() => {
    if (items.length === 0) return;
    if (needsFocus.current) scroller.current?.querySelector<HTMLElement>("[tabindex='0']")?.focus();
    needsFocus.current = false;
  });
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = STEPS[event.key];
    if (step === undefined) return;
    event.preventDefault();
    const target = Math.max(0, Math.min(rows.length - 1, active + step));
    needsFocus.current = target !== active;
    setActiveId((rows[target] as Row).key);
  };
  return (
    <div class="virtual" ref={scroller} onKeyDown={onKeyDown}>
      <ul style={{ height: `${virtualizer.getTotalSize()}px` }}>
        {items.map(({ index, start, size }) => {
          const row = rows[index] as Row;
          return (
            <li
              key={row.key}
              style={{ top: `${start}px`, height: `${size}px` }}
              aria-posinset={index + 1}
              aria-setsize={rows.length}
              onFocusIn={() => setActiveId(row.key)}
            >
              {children(row, index === active ? 0 : -1)}
            </li>
          );
        })}
      </ul>
    </div>
  );
}

/** The active row is always rendered, so that scrolling does not take the focus away. */
function useVirtualizer(
  getScrollElement: () => Element | null,
  count: number,
  active: number,
): Virtualizer<Element, Element> {
  const [, render] = useReducer<number, unknown>((renders) => renders + 1, 0);
  const options = {
    count,
    getScrollElement,
    observeElementOffset,
    observeElementRect,
    scrollToFn: elementScroll,
    estimateSize: () => ROW_HEIGHT,
    overscan: 8,
    onChange: render,
  };
  const virtualizer = useMemo(() => new Virtualizer<Element, Element>(options), []);
  virtualizer.setOptions({
    ...options,
    rangeExtractor: (range) =>
      [...new Set([active, ...defaultRangeExtractor(range)])].sort((a, b) => a - b),
  });
  useLayoutEffect(() => virtualizer._didMount(), []);
  useLayoutEffect(() => virtualizer._willUpdate());
  return virtualizer;
}
