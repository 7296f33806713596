/** The browser's state as signals: storage, time, visibility, theme and location. */
import { computed, effect, type Signal, signal } from "@preact/signals";

/**
 * Creates a signal that is saved in the browser's storage. The storage key includes the page's
 * path, because one proxy may serve the consoles of several clusters.
 */
export function stored<Value extends string = string>(
  area: "localStorage" | "sessionStorage",
  name: string,
  initial: NoInfer<Value>,
): Signal<Value> {
  const key = `titan:${location.pathname}:${name}`;
  const value = signal<Value>(initial);
  try {
    value.value = (window[area].getItem(key) as Value | null) ?? initial;
    effect(() => window[area].setItem(key, value.value));
  } catch {
    // Where storage is blocked, the value lasts until the page is reloaded.
  }
  return value;
}

const tick = signal(0);
setInterval(() => (tick.value = Date.now()), 1000);

/** A component that calls this renders again every second. */
export function elapsedSince(atMs: number): number {
  return Math.max(tick.value, Date.now()) - atMs;
}

/** Resolves after `ms`, or as soon as the signal aborts. */
export function delay(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", finish);
      resolve();
    };
    const timer = setTimeout(finish, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", finish);
  });
}

export const isVisible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => (isVisible.value = !document.hidden));

export const THEMES = ["Auto", "Light", "Dark"] as const;
export const theme = stored<(typeof THEMES)[number]>("localStorage", "theme", "Auto");
const darkQuery = matchMedia("(prefers-color-scheme: dark)");
const prefersDark = signal(darkQuery.matches);
darkQuery.addEventListener("change", () => (prefersDark.value = darkQuery.matches));
export const isDark = computed(() =>
  theme.value === "Auto" ? prefersDark.value : theme.value === "Dark",
);
effect(() => {
  document.documentElement.style.colorScheme = isDark.value ? "dark" : "light";
});

/**
 * The current route. It is in the URL's fragment, so that proxies never see or log the keys in it.
 */
const hash = signal(location.hash);
/** Asked before the route changes. If it returns false, the route stays. */
export const navigation = { mayLeave: (): boolean => true };
addEventListener("hashchange", ({ oldURL }) => {
  if (navigation.mayLeave()) hash.value = location.hash;
  else history.pushState(null, "", oldURL);
});
export const pagePath = computed(() => /^#\/([^?]*)/.exec(hash.value)?.[1] ?? "");
export const pageQuery = computed(() => new URLSearchParams(hash.value.replace(/^[^?]*/, "")));
