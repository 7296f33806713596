import type { VNode } from "preact";
import { Conflict } from "../../ui/conflict.js";
import { Fact } from "../../ui/layout.js";
import { ValueView } from "../../ui/value-view.js";
import type { Snapshot } from "./snapshot.js";
import { Ttl } from "./ttl.js";

/** @param opened the key as the user opened it, unless it is new */
export function KeyConflict({
  current,
  opened,
}: {
  current: Snapshot;
  opened: Snapshot | undefined;
}): VNode {
  const { entry } = current;
  return (
    <Conflict noun="key" current={current} isNew={opened === undefined}>
      {entry &&
        (entry.siblings ?? [entry]).map(({ value }) => (
          <ValueView label="Current value" base64={value} />
        ))}
      {entry && (entry.ttlMs ?? opened?.entry?.ttlMs) !== undefined && (
        <dl class="facts">
          <Fact title="Current expiry">
            <Ttl ttlMs={entry.ttlMs} readAtMs={current.readAtMs} />
          </Fact>
          {opened && (
            <Fact title="Expiry that you saw">
              <Ttl ttlMs={opened.entry?.ttlMs} readAtMs={opened.readAtMs} />
            </Fact>
          )}
        </dl>
      )}
    </Conflict>
  );
}
