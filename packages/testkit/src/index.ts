export { freeAddress, freeAddresses, zipf } from "@titan/platform";
// Histories of concurrent client operations, and their linearizability check.
export type { HistoryCounts, RecordedCall } from "./history/history.js";
export { History } from "./history/history.js";
export type { HistoryVerdict } from "./linearizability/check-history.js";
export { checkHistory } from "./linearizability/check-history.js";
export type { CheckLimits } from "./linearizability/check-key.js";
export type { Action, Answer, Operation, Value } from "./linearizability/operation.js";
export { renderCounterexample } from "./linearizability/render.js";
export type { Counterexample } from "./linearizability/shrink.js";
// Processes and the network between them.
export { type Ending, ManagedProcess, type ProcessOptions } from "./process/managed-process.js";
export {
  type ClusterNode,
  ProcessCluster,
  type ProcessClusterOptions,
} from "./process/process-cluster.js";
export { withTemporaryDirectory } from "./process/temporary-directory.js";
export { type WaitOptions, waitUntil } from "./process/wait-until.js";
export { HttpBalancer, type HttpFault } from "./proxy/http-balancer.js";
export { type Place, ProxyNetwork } from "./proxy/proxy-network.js";
export {
  type Direction,
  type ProxiedConnection,
  TcpProxy,
  type TcpProxyOptions,
  type Weather,
} from "./proxy/tcp-proxy.js";
export {
  TestAuthority,
  type TestCertificateOptions,
  type TestClientFiles,
  type TestNodeFiles,
} from "./test-authority.js";
