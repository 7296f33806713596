import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Notice } from "./status.js";

interface ConflictProps {
  noun: "key" | "record";
  /** What was found instead of what the user had seen. Each new one takes the focus. */
  current: { readonly entry?: unknown };
  isNew?: boolean | undefined;
  children: ComponentChildren;
}

/** Shows what is stored now, before the user decides to replace it. */
export function Conflict({ noun, current, isNew, children }: ConflictProps): VNode {
  const element = useRef<HTMLDivElement>(null);
  // Moving the focus keeps a second Enter from overwriting the value unseen.
  useLayoutEffect(() => element.current?.focus(), [current]);
  const exists = current.entry !== undefined;
  const change = isNew ? "already exists" : "has changed since you opened it";
  const loss = noun === "key" ? "was deleted or has expired" : "was deleted";
  return (
    <div class="stack conflict" ref={element} tabIndex={-1}>
      <Notice tone="warning" title={`The ${noun} ${exists ? change : loss}.`}>
        This attempt was not applied. {exists && `The ${noun} now holds:`}
      </Notice>
      {children}
    </div>
  );
}
