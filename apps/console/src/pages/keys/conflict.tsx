import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Notice } from "../../ui/status.js";
import type { Snapshot } from "./snapshot.js";
import { ValueView } from "./value-view.js";

/** Shows what another client wrote, before the user decides to replace it. */
export function Conflict({ current, isNew }: { current: Snapshot; isNew?: boolean }): VNode {
  const element = useRef<HTMLDivElement>(null);
  // Moving the focus keeps a second Enter from overwriting the value unseen.
  useLayoutEffect(() => element.current?.focus(), [current]);
  const { entry } = current;
  const change = isNew ? "already exists" : "has changed since you opened it";
  return (
    <div class="stack" ref={element} tabIndex={-1}>
      <Notice tone="warning" title={`The key ${entry ? change : "was deleted or has expired"}.`}>
        Your change was not applied. {entry && "The key now holds:"}
      </Notice>
      {entry &&
        (entry.siblings ?? [entry]).map(({ value }) => (
          <ValueView label="Current value" base64={value} />
        ))}
    </div>
  );
}
