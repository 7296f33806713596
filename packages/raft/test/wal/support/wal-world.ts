/**
 * A test environment for the write-ahead log: an in-memory disk, a manual clock, seeded randomness
 * and fake processes.
 */

import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import type { RaftWalOptions } from "../../../src/wal/options.js";
import type { WalPorts } from "../../../src/wal/ports.js";
import { RaftWal } from "../../../src/wal/raft-wal.js";

export const DIRECTORY = "/data/raft";

/** Limits that are small enough for a test to reach all of them. */
export const SMALL: RaftWalOptions = {
  segmentBytes: 4096,
  maxBatchBytes: 2048,
  cacheBytes: 512,
  autoCollect: false,
};

let nextPid = 1;

export interface World extends WalPorts {
  readonly fileSystem: MemoryFileSystem;
  readonly clock: ManualClock;
}

export function createWorld(fileSystem = new MemoryFileSystem(), seed = 1): World {
  return {
    fileSystem,
    clock: new ManualClock(),
    random: new SeededRandom(seed),
    // Simulates a fresh boot, so that any earlier holder of the lock counts as dead.
    processes: new FakeMachine().start(nextPid++),
  };
}

export function openWal(world: WalPorts, options: RaftWalOptions = {}): Promise<RaftWal> {
  return RaftWal.open(DIRECTORY, world, { ...SMALL, ...options });
}

/** Returns the environment after a power cut. Unsynced data is lost, unless `choice` keeps it. */
export function crash(world: World, choice?: readonly number[]): World {
  return createWorld(world.fileSystem.crash(choice));
}

export async function reopened(world: World, options: RaftWalOptions = {}): Promise<RaftWal> {
  return openWal(crash(world), options);
}
