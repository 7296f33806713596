/** Counts of the transactions that this node has coordinated or recovered since it started. */
export class TransactionStats {
  committed = 0;
  /** Commits with writes that were rejected because their reads had changed. */
  conflicts = 0;
  /** Transactions that ended with an error. */
  failed = 0;
  /** Attempts that were repeated, because they met a lock or were aborted by recovery. */
  lockRetries = 0;
  consistentReads = 0;
  /** Consistent reads that needed shared locks. */
  lockedReads = 0;
  /** Prepared parts that this node resolved in place of their coordinator. */
  recoveredCommits = 0;
  recoveredAborts = 0;
  /** Transactions in progress. */
  active = 0;
}
