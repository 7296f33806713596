/** A view of the index as it was; see `KeyIndex.snapshot`. */
export interface IndexSnapshot {
  /** The last sequence number that the view includes. */
  readonly sequence: number;
  readonly isOpen: boolean;
  /** Lets the index end the view when it needs room, because scans may be abandoned half-way. */
  markAsScan(): void;
  /**
   * Releases `companion` when the view ends, for any reason. `companion` must not refer to the
   * view.
   */
  releaseWith(companion: { release(): void }): void;
  /** Notes that the view is being read. The scan that has been idle longest is ended first. */
  touch(): void;
  release(): void;
}
