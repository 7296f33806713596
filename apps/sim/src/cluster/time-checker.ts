/**
 * Computes how inaccurate the cluster's time may be, according to `docs/reference/guarantees.md`.
 */
import type { Machine } from "@titan/testkit/world";
import type { SimCluster } from "./sim-cluster.js";

/** The largest relative drift of a monotonic clock: five times that of a poor oscillator. */
export const MAX_DRIFT = 0.0005;
/**
 * Nodes compare clocks over round trips of up to a second, and ignore sleeps under half a second.
 */
const RESOLUTION_MS = 1_000;

export class TimeChecker {
  readonly #cluster: SimCluster;
  readonly #wereSet = new Set<Machine>();
  /** Machines that had to measure their downtime with an incorrect wall clock. */
  readonly #misled = new Set<Machine>();
  readonly #wereSetBack = new Set<Machine>();
  #isKnowable = true;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** How early a TTL may expire. Infinity once the cluster may have adopted an incorrect clock. */
  get toleranceMs(): number {
    return this.#isKnowable ? RESOLUTION_MS : Infinity;
  }

  /**
   * How much too late a read may return a value. Infinity once a machine has booted
   * with a clock that was set back, which hides how long it was off.
   */
  get latenessMs(): number {
    const mayLag = this.#misled.size > 0 && this.#wereSetBack.size > 0;
    return mayLag ? Infinity : 2 * this.toleranceMs;
  }

  setWallClock(machine: Machine, offsetMs: number): void {
    if (offsetMs < machine.wallOffsetMs) this.#wereSetBack.add(machine);
    machine.wallOffsetMs = offsetMs;
    this.#wereSet.add(machine);
    this.noteStart(machine);
  }

  wasSet(machine: Machine): boolean {
    return this.#wereSet.has(machine);
  }

  noteStart(machine: Machine): void {
    const { nodes, members, scenario } = this.#cluster;
    // A copied data directory contains the last clock reading of the machine that it came from.
    const isCopy = machine.name.endsWith("'") && this.#wereSet.size > 0;
    const hasBooted = machine.boots > 1 || scenario.startsEarly;
    const isNode = nodes.some((node) => node.machine === machine);
    if (!isNode || !(isCopy || (hasBooted && this.wasSet(machine)))) return;
    this.#misled.add(machine);
    if (this.#misled.size > 1 || members.length < 3) this.#isKnowable = false;
  }
}
