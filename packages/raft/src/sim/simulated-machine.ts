/**
 * Describes the state machine that a run replicates: the simulator's own registers, or a user's.
 * The simulator prefixes each command with a number to recognize it wherever it is applied, and
 * compares the members after each command.
 */

import type { StateMachine } from "../host/state-machine.js";
import type { SeededRandom } from "../testing/seeded-random.js";
import type { FileSystem } from "../wal/ports.js";

/** The node, group and directory that a state machine belongs to. */
export interface MachinePlace {
  readonly node: number;
  readonly group: number;
  /** The node's faulty disk; no other machine is given the directory. */
  readonly fileSystem: FileSystem;
  readonly directory: string;
}

/**
 * A state machine to be simulated. It may use nothing but what it is given: no clock, no
 * randomness.
 */
export interface SimulatedMachine {
  /** Creates a member's state machine. It is called again after each start of the process. */
  create(place: MachinePlace): StateMachine;
  /** The next command of a client. */
  command(random: SeededRandom): Uint8Array;
  /**
   * A digest of the state, which must be equal on members that have applied the same commands. It
   * is asked for after each batch, so it should be cheap.
   */
  fingerprint?(machine: StateMachine): string | number;
}
