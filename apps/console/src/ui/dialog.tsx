/** Dialogs are rendered outside the page, so live updates cannot reset or retarget a form. */
import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { navigation } from "../state/browser.js";
import { Icon } from "./icon.js";

const TOAST_MS = { ok: 5000, warning: 20_000, problem: 20_000 };

const dialog = signal<VNode | undefined>(undefined);
const toast = signal<VNode | undefined>(undefined);
let toastTimer: number | undefined;
let hasDraft = false;

export function openDialog(content: VNode): void {
  dialog.value = content;
}

export function closeDialog(): void {
  dialog.value = undefined;
}

/**
 * Closes the dialog at the user's wish: by Cancel, Escape or navigation.
 * @returns false if the user keeps it open for its draft
 */
export function dismissDialog(): boolean {
  if (dialog.peek() !== undefined && hasDraft && !confirm("Discard your changes?")) return false;
  closeDialog();
  return true;
}
navigation.mayLeave = dismissDialog;

export function notify(message: string, tone: keyof typeof TOAST_MS = "ok"): void {
  toast.value = (
    <div class="toast">
      <Icon name={tone} />
      {message}
    </div>
  );
  clearTimeout(toastTimer);
  toastTimer = window.setTimeout(() => (toast.value = undefined), TOAST_MS[tone]);
}

export function Overlays(): VNode {
  useEffect(() => closeDialog, []);
  return (
    <>
      {dialog.value}
      <div role="status">{toast.value}</div>
    </>
  );
}

export function DialogButton({
  opens,
  ...button
}: {
  opens: VNode;
  class?: string;
  "aria-label"?: string;
  children: ComponentChildren;
}): VNode {
  return (
    <button type="button" aria-haspopup="dialog" {...button} onClick={() => openDialog(opens)} />
  );
}

export function CreateButton({ label, opens }: { label: string; opens: VNode }): VNode {
  return (
    <DialogButton class="primary" opens={opens}>
      <Icon name="plus" />
      {label}
    </DialogButton>
  );
}

export interface DialogProps {
  title: string;
  isWide?: boolean;
  /** Whether dismissing the dialog or leaving the page needs a confirmation. */
  isDirty?: boolean;
  children: ComponentChildren;
}

export function Dialog({ title, isWide, isDirty, children }: DialogProps): VNode {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const { current } = element;
    current?.showModal();
    const first = (selector: string) => current?.querySelector<HTMLElement>(selector);
    (first("[autofocus]") ?? first("input[type=text], textarea, select, footer button"))?.focus();
    // Closing returns the focus to the button that opened the dialog.
    return () => current?.close();
  }, []);
  useLayoutEffect(() => {
    const warn = (event: Event): void => event.preventDefault();
    hasDraft = isDirty === true;
    if (hasDraft) addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [isDirty]);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.isComposing || event.repeat) return;
    if (event.key === "Escape" && isDirty && !dismissDialog()) event.preventDefault();
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      // After a conflict, a second press must not confirm the overwrite.
      element.current?.querySelector<HTMLFormElement>("form:not(:has(.conflict))")?.requestSubmit();
    }
  };
  return (
    <dialog
      ref={element}
      class={isWide ? "wide" : ""}
      aria-label={title}
      onKeyDown={onKeyDown}
      onClose={({ currentTarget }) => currentTarget.isConnected && closeDialog()}
    >
      <h2>{title}</h2>
      {children}
    </dialog>
  );
}
