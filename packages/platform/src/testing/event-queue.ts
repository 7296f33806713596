export interface QueuedEvent {
  /** When it is due, in any unit. */
  readonly at: number;
  /** Counts the events in the order in which they were added. */
  readonly order: number;
  readonly run: () => void;
  isCancelled: boolean;
}

/** A binary heap of events by time. Events with the same time keep the order of their adding. */
export class EventQueue {
  readonly #heap: QueuedEvent[] = [];
  #count = 0;

  /** When the next event that was not cancelled is due. */
  get nextAt(): number | undefined {
    while (this.#heap[0]?.isCancelled === true) this.#pop();
    return this.#heap[0]?.at;
  }

  add(at: number, run: () => void): QueuedEvent {
    const heap = this.#heap;
    const event = { at, order: ++this.#count, run, isCancelled: false };
    let place = heap.length;
    while (place > 0) {
      const parent = heap[(place - 1) >> 1] as QueuedEvent;
      if (parent.at <= at) break;
      heap[place] = parent;
      place = (place - 1) >> 1;
    }
    heap[place] = event;
    return event;
  }

  /** Removes and returns the next event that was not cancelled. */
  take(): QueuedEvent | undefined {
    return this.nextAt === undefined ? undefined : this.#pop();
  }

  #pop(): QueuedEvent | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last === undefined || last === first) return first;
    let place = 0;
    for (let child = 1; child < heap.length; child = 2 * place + 1) {
      const right = heap[child + 1];
      if (right !== undefined && isBefore(right, heap[child] as QueuedEvent)) child += 1;
      if (isBefore(last, heap[child] as QueuedEvent)) break;
      heap[place] = heap[child] as QueuedEvent;
      place = child;
    }
    heap[place] = last;
    return first;
  }
}

function isBefore(a: QueuedEvent, b: QueuedEvent): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}
