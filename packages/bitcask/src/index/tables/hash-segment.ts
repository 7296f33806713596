// Resizes and splits the *segments* of the extendible hash index (`hash-index.ts`). A segment is a
// small open-addressing table of (hash, record number) pairs, stored at offset `base` of a larger
// array, the *slab*.

/** A segment of the hash index has between MIN_SLOTS and MAX_SLOTS slots. */
export const MAX_SLOTS = 8192;
export const MIN_SLOTS = 64;
const STEP_SLOTS = MAX_SLOTS / 4;

/** The next larger size of a segment. */
export function grownSlots(slots: number): number {
  return slots < MAX_SLOTS / 2 ? slots * 2 : slots + STEP_SLOTS;
}

/** The fewest slots that `count` records fill to less than 7/10. */
export function slotsFor(count: number): number {
  let slots = MIN_SLOTS;
  while (slots * 7 < count * 10 && slots < MAX_SLOTS) slots = grownSlots(slots);
  return slots;
}

/**
 * Holds the entries of a segment of the hash index while it grows or splits. No branch depends on
 * an entry, because in a split every second one would be mispredicted.
 */
export class SegmentScratch {
  /** How many of the extracted records stay in their segment, and how many move to the new one. */
  staying = 0;
  moving = 0;
  readonly #stayingSlots = new Int32Array(2 * MAX_SLOTS);
  readonly #movingSlots = new Int32Array(2 * MAX_SLOTS);

  /** Empties a segment of `slots` slots at `base`; all its records stay. */
  takeAll(slab: Int32Array, base: number, slots: number): void {
    this.#take(slab, base, slots, 0, 0);
  }

  /**
   * Extracts all records of a segment for a split. Those whose hash has bit `bit` set will move.
   */
  takeHalves(slab: Int32Array, base: number, slots: number, bit: number): void {
    this.#take(slab, base, slots, bit, 1);
  }

  putStaying(slab: Int32Array, base: number, slots: number): void {
    put(this.#stayingSlots, this.staying, slab, base, slots);
  }

  putMoving(slab: Int32Array, base: number, slots: number): void {
    put(this.#movingSlots, this.moving, slab, base, slots);
  }

  #take(slab: Int32Array, base: number, slots: number, bit: number, isSplit: 0 | 1): void {
    const stayingSlots = this.#stayingSlots;
    const movingSlots = this.#movingSlots;
    const end = base + 2 * slots;
    let staying = 0;
    let moving = 0;
    for (let at = base; at < end; at += 2) {
      const hash = slab[at] as number;
      const id = slab[at + 1] as number;
      stayingSlots[staying] = hash;
      stayingSlots[staying + 1] = id;
      movingSlots[moving] = hash;
      movingSlots[moving + 1] = id;
      // Record numbers are positive, so the sign bit of -id is set for a used slot.
      const taken = -id >>> 31;
      const moves = (hash >>> bit) & taken & isSplit;
      moving += 2 * moves;
      staying += 2 * (taken - moves);
    }
    slab.fill(0, base, end);
    this.staying = staying >>> 1;
    this.moving = moving >>> 1;
  }
}

function put(
  records: Int32Array,
  count: number,
  slab: Int32Array,
  base: number,
  slots: number,
): void {
  for (let at = 0; at < 2 * count; at += 2) {
    const hash = records[at] as number;
    let slot = ((hash & 0xffff) * slots) >>> 16;
    while (slab[base + slot + slot + 1] !== 0) slot = slot + 1 === slots ? 0 : slot + 1;
    slab[base + slot + slot] = hash;
    slab[base + slot + slot + 1] = records[at + 1] as number;
  }
}
