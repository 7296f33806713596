/**
 * The one stream that carries all live data. Browsers allow six connections to a host across all
 * tabs, so a hidden tab closes its stream.
 */
import { batch, computed, effect, type Signal, signal } from "@preact/signals";
import type { KeyChange, LiveEvent, LiveRequest, Overview } from "../model/api.js";
import { delay, elapsedSince, isVisible } from "./browser.js";
import { CallError, post } from "./http.js";

const MAX_CHANGES = 50;
const MAX_SILENCE_MS = 15_000;
const MAX_BACKOFF_MS = 5000;
/** The node sends an overview every 2 s, and every 4 s while it waits for another node. */
const STALE_AFTER_MS = 5000;

/** The latest cluster overview. `atMs` is when the node collected it, by the browser's clock. */
export const overview = signal<(Overview & { readonly atMs: number }) | undefined>(undefined);
export const isDisconnected = signal(false);
/** The node's own reason, if it is disconnected because it refuses the stream. */
export const refusal = signal<CallError | undefined>(undefined);
export const lacksMajority = computed(() => overview.value?.hasMajority === false);
/** Log entries per second, by shard. */
export const shardRates = signal<ReadonlyMap<number, number>>(new Map());

/** Whether the key browser follows other clients' writes. */
export const isLive = signal(true);
export const watched: Signal<LiveRequest["watch"]> = signal(undefined);
export const isWatching = signal(false);
/** The most recent changes of the watched keys, newest first. */
export const changes = signal<readonly (KeyChange & { readonly atMs: number })[]>([]);
export const changeCount = signal(0);
/** Grows whenever keys may have changed without an entry in `changes`. */
export const gapCount = signal(0);

/** Whether `overview` may no longer describe the cluster. */
export function isOverviewStale(): boolean {
  const atMs = overview.value?.atMs;
  return isDisconnected.value || (atMs !== undefined && elapsedSince(atMs) > STALE_AFTER_MS);
}

/** Returns the function that closes the stream. */
export function startLive(): () => void {
  return effect(() => {
    const controller = new AbortController();
    const request = { watch: watched.value };
    isWatching.value = false;
    if (isVisible.value) void keepOpen(request, controller.signal);
    return () => controller.abort();
  });
}

async function keepOpen(request: LiveRequest, signal: AbortSignal): Promise<void> {
  let backoffMs = 0;
  while (!signal.aborted) {
    const attempt = new AbortController();
    const giveUp = (): void => attempt.abort();
    let timer = setTimeout(giveUp, MAX_SILENCE_MS);
    let hasFailed = true;
    let reason: CallError | undefined;
    let overviewsUntilRetry = Number.POSITIVE_INFINITY;
    try {
      for await (const event of readEvents(request, AbortSignal.any([signal, attempt.signal]))) {
        if (signal.aborted || event.type === "error") break;
        clearTimeout(timer);
        timer = setTimeout(giveUp, MAX_SILENCE_MS);
        hasFailed = false;
        batch(() => apply(event));
        if (event.type === "watch-error") overviewsUntilRetry = 3;
        else if (--overviewsUntilRetry === 0) break;
      }
    } catch (error) {
      // The next attempt tells whether the node is down or the credentials have expired.
      if (error instanceof CallError && error.code !== "UNREACHABLE") reason = error;
    }
    clearTimeout(timer);
    giveUp();
    if (signal.aborted) return;
    isWatching.value = false;
    refusal.value = reason;
    isDisconnected.value = hasFailed;
    backoffMs = hasFailed ? Math.min(MAX_BACKOFF_MS, 500 + 2 * backoffMs) : 250;
    await delay(backoffMs, signal);
  }
}

async function* readEvents(request: LiveRequest, signal: AbortSignal): AsyncGenerator<LiveEvent> {
  const { body } = await post("live", request, signal);
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) yield JSON.parse(line) as LiveEvent;
  }
}

function apply(event: LiveEvent): void {
  isDisconnected.value = false;
  if (event.type === "overview") {
    overview.value = { ...event.overview, atMs: Date.now() - event.overview.ageMs };
    measureShards(overview.value, overview.value.atMs);
    if (!isWatching.value) gapCount.value++;
  } else if (event.type === "changes") {
    const added = event.changes.map((change) => ({ ...change, atMs: Date.now() })).reverse();
    changes.value = [...added, ...changes.value].slice(0, MAX_CHANGES);
    changeCount.value += added.length + event.omitted;
    if (event.omitted > 0 || added.length > MAX_CHANGES) gapCount.value++;
  } else {
    isWatching.value = event.type === "watching";
    gapCount.value++;
  }
}

let baseline = { atMs: 0, commits: new Map<number, number>() };

function measureShards({ status }: Overview, atMs: number): void {
  const seconds = (atMs - baseline.atMs) / 1000;
  if (seconds < 1) return;
  const commits = new Map<number, number>();
  const rates = new Map<number, number>();
  for (const { shard, leader, commitIndex } of status.cluster?.shards ?? []) {
    if (leader === undefined) continue;
    commits.set(shard, commitIndex);
    const before = baseline.commits.get(shard);
    if (before !== undefined) rates.set(shard, Math.max(0, commitIndex - before) / seconds);
  }
  baseline = { atMs, commits };
  shardRates.value = rates;
}
