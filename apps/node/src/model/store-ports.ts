/** The injected dependencies of stores and logs: disk, clock, randomness and processes. */
import {
  type BitcaskPorts,
  NodeFileSystem,
  NodeProcessTable,
  SystemClock,
  SystemRandom,
} from "@titan/bitcask";
import { type CpuUsage, systemCpuUsage } from "./cpu-usage.js";
import { type MachineTime, systemMachineTime } from "./time/cluster-clock.js";

export interface StorePorts extends BitcaskPorts {
  /** The boot ID and uptime. They must come from the same machine as `clock`. */
  readonly machineTime?: MachineTime | undefined;
  /** Without it, the node reports no CPU use. */
  readonly cpuUsage?: (() => CpuUsage) | undefined;
  /** The resident memory of the process. */
  readonly residentBytes?: (() => number) | undefined;
  /** Runs a full garbage collection, if the process allows that. */
  readonly collectGarbage?: (() => void) | undefined;
}

export function nodePorts(): StorePorts {
  return {
    fileSystem: new NodeFileSystem(),
    clock: new SystemClock(),
    random: new SystemRandom(),
    processes: new NodeProcessTable(),
    machineTime: systemMachineTime(),
    cpuUsage: systemCpuUsage,
    residentBytes: () => process.memoryUsage.rss(),
    collectGarbage: () => globalThis.gc?.(),
  };
}
