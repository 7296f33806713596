/** A deterministic world: machines, their clocks and disks, and the network between them. */
export { Dice } from "./dice.js";
export { Machine, type Process } from "./machine.js";
export { loadProgram } from "./sandbox.js";
export { currentProcess, type Note, type Violation, World } from "./world.js";
