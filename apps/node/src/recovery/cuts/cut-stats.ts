/** Counts the cuts (cluster-wide snapshots) that this node has coordinated, for metrics. */

export class CutStats {
  /** A failed attempt is "abandoned" if it had paused writes, and "refused" if it had not. */
  readonly outcomes = { taken: 0, reused: 0, abandoned: 0, refused: 0 };
  /** Called with the duration of each freeze. */
  onFreeze: ((frozenMs: number) => void) | undefined;

  record(hasFailed: boolean, frozenMs: number | undefined): void {
    const failure = frozenMs === undefined ? "refused" : "abandoned";
    this.outcomes[hasFailed ? failure : "taken"] += 1;
    if (frozenMs !== undefined) this.onFreeze?.(frozenMs);
  }
}
