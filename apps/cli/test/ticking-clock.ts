/** Time for tests of what is told as work continues. */
import { VirtualClock } from "@titan/platform/testing";

/** Time that moves on by a second whenever somebody looks. */
export class TickingClock extends VirtualClock {
  override monotonicMs(): number {
    this.stall(1_000);
    return super.monotonicMs();
  }
}
