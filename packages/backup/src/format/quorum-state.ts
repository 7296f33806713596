/**
 * The state that each cut of a continuous backup records about quorum keyspaces, whose changes come
 * from a journal on each node. See docs/formats/backup-feed.md.
 */

/** Absent if the follower did not read the nodes' journals, as with an older release. */
export interface QuorumState {
  /** The deltas after this cut omit no change. */
  readonly since: number;
  /** How far each node's journal has been saved: the node's number, and a position in hex. */
  readonly positions: readonly (readonly [number, string])[];
  /** When the journals were read, which is before the cut was taken. */
  readonly readMs: number;
  /**
   * Set if the journals were not read to their ends. Writes after this time may be in later deltas.
   */
  readonly behindSinceMs?: number | undefined;
}

interface Moment {
  readonly cut: { readonly timeMs: number; readonly quorum?: QuorumState | undefined };
  readonly base: { readonly from: number; readonly manifest: { readonly startedAt: string } };
  readonly throughMs: number;
}

/** Journals that were read at most this long before a cut count as read at the cut. */
const MAX_LEAD_MS = 2_000;

/**
 * Whether the deltas lack quorum writes made since the base began, so that a new base is needed.
 */
export function needsQuorumBase(
  { quorum }: Pick<Moment["cut"], "quorum">,
  { from }: Pick<Moment["base"], "from">,
): boolean {
  return quorum !== undefined && from < quorum.since;
}

/** The time up to which a base and its deltas have the writes to quorum keyspaces. */
export function quorumThroughMs({ cut, base, throughMs }: Moment): number {
  const copiedMs = Date.parse(base.manifest.startedAt);
  if (cut.quorum === undefined || needsQuorumBase(cut, base)) return copiedMs;
  const { readMs, behindSinceMs } = cut.quorum;
  const wasCutSlow = throughMs === cut.timeMs && throughMs - readMs > MAX_LEAD_MS;
  return Math.max(copiedMs, behindSinceMs ?? (wasCutSlow ? readMs : throughMs));
}
