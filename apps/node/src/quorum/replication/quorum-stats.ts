/** Counts this node's operations on quorum keyspaces since the node started. */
export class QuorumStats {
  reads = 0;
  writes = 0;
  failedQuorums = 0;
  readRepairs = 0;
  hintsStored = 0;
  hintsDelivered = 0;
  hintsRefused = 0;
  damagedRecords = 0;
  /** The number of reads that found concurrent values. `siblingsRead` is the total of those values. */
  conflictedReads = 0;
  siblingsRead = 0;

  countSiblings(count: number): void {
    if (count < 2) return;
    this.conflictedReads += 1;
    this.siblingsRead += count;
  }
}
