/** Exports only histories and their checks, for programs that do not start processes. */
export { checkHistory } from "../linearizability/check-history.js";
export type { Action, Answer } from "../linearizability/operation.js";
export { renderCounterexample } from "../linearizability/render.js";
export { History } from "./history.js";
export { type Found, Ledger } from "./ledger.js";
export { performAction } from "./perform.js";
