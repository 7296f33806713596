/** The input and output of a worker process. */
import type { Contention } from "../bank.js";
import type { StoreName } from "./engines/engine.js";

/** What is measured, or prepared, by one process. */
export type Phase =
  | { readonly kind: "load" }
  | { readonly kind: "durable-put"; readonly callers: number }
  | { readonly kind: "transfer"; readonly callers: number; readonly contention: Contention }
  | {
      readonly kind: "read";
      readonly keys: KeyChoice;
      readonly cache: ValueCache;
      /** Titan reads by `await get()` instead of `getSync()`. */
      readonly isAwaited?: boolean;
    }
  /** A mix of reads and updates of Zipf-distributed keys, with a cache for a tenth of the data. */
  | { readonly kind: "mix"; readonly readShare: number }
  | { readonly kind: "scan" }
  | { readonly kind: "open" };

export type KeyChoice = "uniform" | "zipf" | "missing";

/** Share of the values that the value cache may hold. */
export type ValueCache = "none" | "tenth" | "all" | "default";

export interface Job {
  readonly store: StoreName;
  /** The built checkout from which Titan is loaded. */
  readonly checkout: string;
  readonly phase: Phase;
  /** An existing directory. It already has `keys` keys, unless the phase writes its own. */
  readonly directory: string;
  readonly keys: number;
  readonly valueBytes: number;
  readonly seed: number;
  /** Time that a measurement lasts, in seconds. */
  readonly seconds: number;
}

/** Figures by name, e.g. `opsPerSecond`. */
export type Metrics = Readonly<Record<string, number>>;
