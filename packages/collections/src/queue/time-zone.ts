/** The offsets of a time zone from UTC. */
import { attempt } from "@titan/kv-common";

/** A formatter takes much memory outside the heap, so each zone has one. Runtimes know about 600. */
const zones = new Map<string, TimeZone>();

export class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  private constructor(timeZone: string) {
    this.#format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
  }

  /** @returns undefined if the runtime does not know the name */
  static named(name: string): TimeZone | undefined {
    const zone = zones.get(name.toLowerCase()) ?? attempt(() => new TimeZone(name));
    if (zone !== undefined) zones.set(name.toLowerCase(), zone);
    return zone;
  }

  offsetMs(timeMs: number): number {
    const text = this.#format.format(timeMs);
    const [, sign, hours = 0, minutes = 0] = /GMT(.)(\d\d):(\d\d)/.exec(text) ?? [];
    return (sign === "+" ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  }

  /**
   * Finds the clock change in `(fromMs, toMs]`, which must be too short to have two.
   * @returns the first instant with the new offset
   */
  changeBetween(fromMs: number, toMs: number): number | undefined {
    const oldOffsetMs = this.offsetMs(fromMs);
    if (this.offsetMs(toMs) === oldOffsetMs) return undefined;
    let [beforeMs, afterMs] = [fromMs, toMs];
    while (afterMs - beforeMs > 1) {
      const middleMs = Math.floor((beforeMs + afterMs) / 2);
      if (this.offsetMs(middleMs) === oldOffsetMs) beforeMs = middleMs;
      else afterMs = middleMs;
    }
    return afterMs;
  }
}
