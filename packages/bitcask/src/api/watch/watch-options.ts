/** Checks the options of `watch()`. */
import { checkPositive, type TextSpan, WATCH_OPTIONS } from "@titan/kv-common";
import type { OptionNames } from "@titan/platform";
import { checkLimits, toList } from "../../engine/call-arguments.js";
import type { Interest } from "../../engine/watch-feed.js";
import { keyBytes } from "../../model/bytes.js";
import { BitcaskError } from "../../model/errors.js";
import { toKeyText } from "../atomic/latest-state.js";
import { toTextRange } from "../atomic/range-walk.js";
import type { WatchOptions } from "./api.js";

export const OPTIONS: OptionNames<WatchOptions> = { ...WATCH_OPTIONS, maxBufferedBytes: true };
const DEFAULT_BUFFER_BYTES = 64 * 1024 * 1024;
const DEFAULT_PROGRESS_MS = 5000;
const MIN_PROGRESS_MS = 100;

export interface WatchSettings extends Interest, Pick<WatchOptions, "signal" | "onError"> {
  readonly initial: boolean;
  readonly progressIntervalMs: number;
}

export function toWatchSettings(options: WatchOptions, maxKeyBytes: number): WatchSettings {
  const { initial = false, keysOnly = false, timeoutMs, onError } = options;
  // Accept `null` as no signal, as cluster clients do, so that the same code works with
  // both.
  const signal = options.signal || undefined;
  const { progressIntervalMs = DEFAULT_PROGRESS_MS, maxBufferedBytes = DEFAULT_BUFFER_BYTES } =
    options;
  if (typeof initial !== "boolean") throw new TypeError("initial must be true or false");
  if (typeof keysOnly !== "boolean") throw new TypeError("keysOnly must be true or false");
  if (onError !== undefined && typeof onError !== "function")
    throw new TypeError("onError must be a function");
  checkLimits({ timeoutMs, signal });
  checkPositive(maxBufferedBytes, "maxBufferedBytes");
  checkPositive(progressIntervalMs, "progressIntervalMs");
  if (progressIntervalMs < MIN_PROGRESS_MS) {
    throw new RangeError(`progressIntervalMs must be at least ${MIN_PROGRESS_MS}`);
  }
  const { from, to } = spanOf(options, maxKeyBytes);
  if (toList(options.from, "from").length > 0) {
    const message = "the store keeps no history to resume from; use { initial: true } without from";
    throw new BitcaskError({ code: "BITCASK_COMPACTED", message });
  }
  return { from, to, initial, keysOnly, progressIntervalMs, maxBufferedBytes, signal, onError };
}

function spanOf(options: WatchOptions, maxKeyBytes: number): TextSpan {
  const { key, prefix, gt, gte, lt, lte } = options;
  if (key === undefined) return toTextRange({ prefix, gt, gte, lt, lte });
  if ([prefix, gt, gte, lt, lte].some((bound) => bound !== undefined)) {
    throw new TypeError("key cannot be combined with prefix, gt, gte, lt or lte");
  }
  const from = toKeyText(keyBytes(key, maxKeyBytes));
  return { from, to: `${from}\0` };
}
