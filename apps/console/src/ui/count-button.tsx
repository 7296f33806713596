import { useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { formatDuration } from "../model/quantities.js";
import { elapsedSince } from "../state/browser.js";
import { notify } from "./dialog.js";

/** A count that reads many keys. It is made only when the user asks, and shown with its age. */
export function CountButton({ count }: { count: () => Promise<ComponentChildren> }): VNode {
  const result = useSignal<{ shown: ComponentChildren; atMs: number } | undefined>(undefined);
  const isBusy = useSignal(false);
  const run = async (): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    const atMs = Date.now();
    try {
      result.value = { shown: await count(), atMs };
    } catch (error) {
      notify(`The count failed: ${(error as Error).message}`, "problem");
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <>
      <button type="button" aria-disabled={isBusy.value} onClick={() => void run()}>
        {isBusy.value ? "Counting…" : "Count"}
      </button>
      <span role="status">{result.value?.shown}</span>
      {result.value && <small>{formatDuration(elapsedSince(result.value.atMs))} ago</small>}
    </>
  );
}
