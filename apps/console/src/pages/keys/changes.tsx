import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { escapeKey } from "../../model/bytes.js";
import { formatCount, formatTime } from "../../model/quantities.js";
import { changeCount, changes } from "../../state/live.js";
import { Card } from "../../ui/layout.js";
import { Badge, Empty } from "../../ui/status.js";
import { linkTo, type Place } from "./place.js";

const TONES = { put: "info", delete: "problem", expire: "warning" } as const;

/** @param reason why no changes are reported, if so */
export function Changes({ place, reason }: { place: Place; reason: string | false }): VNode {
  const shown = useRef(changes.value);
  // A link that keeps moving cannot be clicked.
  const [isHeld, setIsHeld] = useState(false);
  if (!isHeld) shown.current = changes.value;
  if (changes.value.length === 0) {
    return (
      <Card title="Live changes">
        <Empty icon="overview" title={reason ? "Not watching" : "Watching for changes"}>
          {reason || "Writes under this prefix appear here."} Select a key to see its value.
        </Empty>
      </Card>
    );
  }
  return (
    <Card
      title="Live changes"
      note={reason || `${isHeld ? "Paused · " : ""}${formatCount(changeCount.value)} seen`}
    >
      <ul
        class="changes"
        onPointerMove={() => setIsHeld(true)}
        onPointerLeave={() => setIsHeld(false)}
        onFocusIn={() => setIsHeld(true)}
        onFocusOut={() => setIsHeld(false)}
      >
        {shown.current.map((change) => (
          <li key={change}>
            <small>{formatTime(change.atMs)}</small>
            <Badge tone={TONES[change.kind]}>{change.kind}</Badge>
            <a href={linkTo({ ...place, key: atob(change.key) })}>
              <code>{escapeKey(atob(change.key))}</code>
            </a>
          </li>
        ))}
      </ul>
    </Card>
  );
}
