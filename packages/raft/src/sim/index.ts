// A simulated cluster: real hosts and logs under a virtual clock, on a network and disks that fail.

export type { Invariant, Violation } from "./checker.js";
export type { Coverage, Site } from "./coverage.js";
// Coverage of rare events over a batch of runs.
export { addCoverage, missedSites, SITES } from "./coverage.js";
// Faults and their schedule.
export type { Fault, FaultSchedule, FaultTarget, TimedFault } from "./fault-schedule.js";
export { drawSchedule } from "./fault-schedule.js";
// Groups that were bootstrapped separately, and meet.
export type { FoundingsResult } from "./foundings/run-foundings.js";
export { runFoundings } from "./foundings/run-foundings.js";
// Running a seed, and shrinking a failed run.
export type { ShrunkRun, SimOptions, SimResult } from "./run-seed.js";
export { runSeed, shrinkRun } from "./run-seed.js";
// The service layer, with members that join, leave and move.
export type { ServiceSimResult } from "./service-run.js";
export { runServiceSeed } from "./service-run.js";
export type { SimSettings } from "./settings.js";
export { drawSettings } from "./settings.js";
// For simulating your own state machine.
export type { MachinePlace, SimulatedMachine } from "./simulated-machine.js";
