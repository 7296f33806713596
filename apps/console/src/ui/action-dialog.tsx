/** A form that changes something, with the CLI command that does the same. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo } from "preact/hooks";
import type { RequestOf } from "../model/api.js";
import { type ActionName, COMMANDS, type Command } from "../model/cli.js";
import { CallError, call } from "../state/http.js";
import { actionCount } from "../state/query.js";
import {
  closeDialog,
  Dialog,
  DialogButton,
  type DialogProps,
  dismissDialog,
  notify,
} from "./dialog.js";
import { TextField } from "./fields.js";
import { CliSnippet } from "./snippet.js";
import { Failure } from "./status.js";

/** What the user is told once an action has succeeded. */
export interface Confirmation {
  readonly text: string;
  readonly warning: string | undefined;
}

export interface Action {
  readonly commands: readonly Command[];
  /**
   * Returns a confirmation, or `undefined` if the action is not finished.
   * @param closed aborts when the dialog closes
   */
  run(closed: AbortSignal): Promise<Confirmation | string | undefined>;
}

export function action<Name extends ActionName>(
  name: Name,
  request: RequestOf<Name>,
  confirmation: string,
): Action {
  return {
    commands: COMMANDS[name](request),
    run: () => call(name, request).then(() => confirmation),
  };
}

/** Returns the RangeError with which `parse` reports invalid input. */
export function validate<Result>(parse: () => Result): Result | RangeError {
  try {
    return parse();
  } catch (error) {
    if (error instanceof RangeError) return error;
    throw error;
  }
}

interface ActionProps extends DialogProps {
  verb: string;
  isDestructive?: boolean;
  /** What the user must type first. */
  confirmWith?: string;
  /** Throws a RangeError while the input is invalid. */
  plan: () => Action;
}

export function ActionDialog({
  verb,
  isDestructive,
  confirmWith = "",
  plan,
  children,
  ...dialog
}: ActionProps): VNode {
  const failure = useSignal<Error | undefined>(undefined);
  const isBusy = useSignal(false);
  const typed = useSignal("");
  const lifetime = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => lifetime.abort(), []);
  const planned = validate(plan);
  const isBlocked = isBusy.value || typed.value !== confirmWith;

  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    failure.value = planned instanceof Error ? planned : undefined;
    if (isBlocked || planned instanceof Error) return;
    isBusy.value = true;
    try {
      const confirmation = await planned.run(lifetime.signal);
      if (confirmation === undefined) return;
      if (!lifetime.signal.aborted) closeDialog();
      if (typeof confirmation === "string") notify(confirmation);
      else if (confirmation.warning === undefined) notify(confirmation.text);
      else notify(`${confirmation.text}, but ${confirmation.warning}.`, "warning");
    } catch (error) {
      if (lifetime.signal.aborted)
        notify(`${dialog.title}: ${(error as Error).message}. ${outcomeOf(error)}`, "problem");
      failure.value = error as Error;
    } finally {
      isBusy.value = false;
      actionCount.value++;
    }
  };

  return (
    <Dialog {...dialog}>
      <form onSubmit={(event) => void submit(event)}>
        <div class="dialog-body">
          {children}
          {confirmWith && <TextField label={`Type “${confirmWith}” to confirm`} value={typed} />}
          {planned instanceof Error ? (
            <div class="snippet pending">
              <small>CLI equivalent</small>
              <p class="muted">{planned.message}</p>
            </div>
          ) : (
            <CliSnippet commands={planned.commands} />
          )}
        </div>
        {failure.value && <Failure error={failure.value}>{outcomeOf(failure.value)}</Failure>}
        <footer>
          <button type="button" onClick={dismissDialog}>
            {isBusy.value ? "Close" : "Cancel"}
          </button>
          <button
            type="submit"
            class={isDestructive ? "destructive" : "primary"}
            aria-disabled={isBlocked}
            onClick={ignoreDoubleClick}
          >
            {isBusy.value ? "Working…" : verb}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}

/** A button, labelled with the verb, that asks before it removes something. */
export function RemoveButton(dialog: ActionProps): VNode {
  return (
    <DialogButton class="quiet problem" opens={<ActionDialog {...dialog} isDestructive />}>
      {dialog.verb}
    </DialogButton>
  );
}

function outcomeOf(error: unknown): string {
  const outcome = error instanceof CallError ? error.outcome : undefined;
  if (outcome === "unknown") return "The change may have been applied. Check before you try again.";
  return outcome === "not-applied" ? "The request was not applied." : "";
}

/** After a conflict, the second click would confirm the overwrite. */
function ignoreDoubleClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}
