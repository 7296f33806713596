import { SeededRandom } from "@titan/bitcask/testing";

const STEPS = 0x4000_0000;

/** Random choices from a seed. Only exact arithmetic is used, so all versions of Node agree. */
export class TestRandom extends SeededRandom {
  /** A number in `[min, max)`. */
  between(min: number, max: number): number {
    return min + ((max - min) * this.nextInt(STEPS)) / STEPS;
  }

  chance(probability: number): boolean {
    return probability > 0 && this.between(0, 1) < probability;
  }

  pick<const Item>(items: readonly Item[]): Item {
    return items[this.nextInt(items.length)] as Item;
  }

  override fork(): TestRandom {
    return new TestRandom(this.nextInt(STEPS));
  }
}
