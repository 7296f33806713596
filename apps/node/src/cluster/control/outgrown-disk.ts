/**
 * Remembers that a node's replicas have *outgrown* its disk: the disk stayed full for `--replace-after`,
 * and the node has lost replicas since. That frees space, so without this memory the balancer would
 * return the replicas, and the disk would fill again.
 */

/** The disk counts as enlarged once its capacity has risen by this factor. */
const ENLARGED = 1.25;

interface DiskUse {
  readonly replicas: number;
  /** The free space plus the size of the node's own data, so that losing a replica does not change it. */
  readonly capacityBytes: number;
}

export class OutgrownDisk {
  readonly #replaceAfterMs: number;
  /** The use at the time when the disk had been full for too long. */
  #full: DiskUse | undefined;
  /** Whether a write has been refused for lack of space since the node last could write. */
  #lacksSpace = false;

  constructor(replaceAfterMs: number) {
    this.#replaceAfterMs = replaceAfterMs;
  }

  noteLackOfSpace(): void {
    this.#lacksSpace = true;
  }

  /** Must be called for each report, so that it sees the full disk before any replica has left. */
  isOutgrown(blockedMs: number, measure: () => DiskUse): boolean {
    if (blockedMs === 0) this.#lacksSpace = false;
    if (this.#lacksSpace && blockedMs >= this.#replaceAfterMs) this.#full ??= measure();
    if (this.#full === undefined) return false;
    const { replicas, capacityBytes } = measure();
    if (capacityBytes <= ENLARGED * this.#full.capacityBytes) return replicas < this.#full.replicas;
    this.#full = undefined;
    return false;
  }
}
