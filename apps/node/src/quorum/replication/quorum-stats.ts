/** Counters of one node since its start. */
export class QuorumStats {
  reads = 0;
  writes = 0;
  failedQuorums = 0;
  readRepairs = 0;
  hintsStored = 0;
  hintsDelivered = 0;
  hintsRefused = 0;
  damagedRecords = 0;
  /** The reads of a key that found several values, and those values. */
  conflictedReads = 0;
  siblingsRead = 0;

  countSiblings(count: number): void {
    if (count < 2) return;
    this.conflictedReads += 1;
    this.siblingsRead += count;
  }
}
