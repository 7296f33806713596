/** The entry point of the chunk that `on-demand.ts` loads. */
export { repairStore } from "./repair.js";
export { verifyStore } from "./verify.js";
