/** A Titan node inside your own process, for tests and tools. The command is `titan-node`. */

export type { CpuUsage } from "./model/cpu-usage.js";
export type { Logger } from "./model/logger.js";
export { NodeError, type NodeErrorCode } from "./model/node-error.js";
export type { StorePorts } from "./model/store-ports.js";
export type { MachineTime } from "./model/time/cluster-clock.js";
export { type NodeOptions, startNode } from "./wiring/node.js";
export type { RunningNode } from "./wiring/running-node.js";
