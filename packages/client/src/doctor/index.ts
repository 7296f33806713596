/** The checks of `titan doctor`, which the web console shares. They perform no I/O. */
export { nodeStatus } from "../features/admin/cluster-status.js";
export { type Diagnosis, diagnose, type GroupedDiagnosis, judgedForRestart } from "./diagnose.js";
export type { Cause, Check, EndpointFailure, Finding, Severity, StatusAnswer } from "./finding.js";
