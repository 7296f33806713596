import type { FaultName, Mode, Scenario } from "../scenario.js";
import type { WorkloadName } from "../workloads/all.js";

/** A deliberate bug that the simulator has to find. It is planted in the bundle, not on disk. */
export interface PlantedBug {
  readonly name: string;
  readonly part:
    | "node"
    | "balancer"
    | "state machine"
    | "watches"
    | "leases"
    | "client"
    | "comparison"
    | Mode;
  /** From the root of the repository. */
  readonly file: string;
  /** Source text that occurs exactly once in the file, and what replaces it. */
  readonly before: string;
  readonly after: string;
  /** Changes to other files, where a second check would hide the bug. */
  readonly also?: readonly Pick<PlantedBug, "file" | "before" | "after">[];
  /** Seeds with one of these workloads and much of these faults are tried first, to save time. */
  readonly needs?: readonly (FaultName | WorkloadName)[];
  /** Seeds whose scenario satisfies this predicate are also tried first. */
  readonly appliesTo?: (scenario: Scenario) => boolean;
  /** Titan once had this bug. */
  readonly wasReal?: true;
}

export function inPart(part: PlantedBug["part"], bugs: Omit<PlantedBug, "part">[]): PlantedBug[] {
  return bugs.map((bug) => ({ ...bug, part }));
}
