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
}
