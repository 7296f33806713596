/**
 * When the focused element of `main` is removed, moves the focus to its closest focusable ancestor
 * that remains. The browser would move it to the top of the document.
 * @returns a function that stops this
 */
export function keepFocusWithin(main: HTMLElement): () => void {
  let path: HTMLElement[] = [];
  const remember = (event: FocusEvent): void => {
    path = event.composedPath().filter((one) => one instanceof HTMLElement);
  };
  const observer = new MutationObserver(() => {
    if (path[0]?.isConnected !== false || document.activeElement !== document.body) return;
    path
      .find((one) => one.isConnected && one.hasAttribute("tabindex"))
      ?.focus({ preventScroll: true });
  });
  main.addEventListener("focusin", remember);
  // A dialog is outside `main`, and may close after the button that opened it is gone.
  observer.observe(document.body, { childList: true, subtree: true });
  return () => {
    main.removeEventListener("focusin", remember);
    observer.disconnect();
  };
}
