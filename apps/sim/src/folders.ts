import { join } from "node:path";

/** Where `scripts/sim.mjs` has put this run's bundles: `apps/sim/node_modules/.cache/sim-*`. */
export const SCRATCH: string = import.meta.dirname;
export const SIM: string = join(SCRATCH, "..", "..", "..");
export const ROOT: string = join(SIM, "..", "..");
