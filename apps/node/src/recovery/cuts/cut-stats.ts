/** Counts the cuts that this node has coordinated, for metrics. */

export class CutStats {
  /** A reused cut and a refused attempt have held no writes, and an abandoned attempt has. */
  readonly outcomes = { taken: 0, reused: 0, abandoned: 0, refused: 0 };
  /** Is told the duration of each hold. */
  onHold: ((heldMs: number) => void) | undefined;

  record(hasFailed: boolean, heldMs: number | undefined): void {
    const failure = heldMs === undefined ? "refused" : "abandoned";
    this.outcomes[hasFailed ? failure : "taken"] += 1;
    if (heldMs !== undefined) this.onHold?.(heldMs);
  }
}
