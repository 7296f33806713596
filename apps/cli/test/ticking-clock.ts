/** A clock for tests of progress output. */
import { VirtualClock } from "@titan/platform/testing";

/** A clock that advances by one second each time it is read. */
export class TickingClock extends VirtualClock {
  override monotonicMs(): number {
    this.stall(1_000);
    return super.monotonicMs();
  }
}
