/** Something that is due at a time of the world. */
export interface Due {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

/** A binary heap by time. Events with the same time keep the order in which they were added. */
export class Agenda {
  readonly #heap: Due[] = [];
  #added = 0;

  add(atMs: number, run: () => void): void {
    const heap = this.#heap;
    const due = { atMs, order: this.#added++, run };
    let place = heap.length;
    while (place > 0) {
      const parent = heap[(place - 1) >> 1] as Due;
      if (parent.atMs <= atMs) break;
      heap[place] = parent;
      place = (place - 1) >> 1;
    }
    heap[place] = due;
  }

  take(): Due | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last === undefined || last === first) return first;
    let place = 0;
    for (let child = 1; child < heap.length; child = 2 * place + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1] as Due, heap[child] as Due)) child++;
      if (isBefore(last, heap[child] as Due)) break;
      heap[place] = heap[child] as Due;
      place = child;
    }
    heap[place] = last;
    return first;
  }
}

function isBefore(a: Due, b: Due): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}
