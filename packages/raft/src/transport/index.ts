/** The interface through which hosts reach one another, over TCP or within a process. */

export type { RaftTransportErrorCode, RaftTransportErrorInit } from "./errors.js";
export { isRaftTransportError, RaftTransportError } from "./errors.js";
export type { LossyTransportDeps, NetworkFaults } from "./lossy-transport.js";
export { LossyTransport } from "./lossy-transport.js";
export type { MemoryNetworkOptions, MemoryTransport } from "./memory-network.js";
export { MemoryNetwork } from "./memory-network.js";
export type { TcpFault, TcpFaultDetail, TcpTransportObserver } from "./tcp-faults.js";
export type {
  TcpListener,
  TcpSecurity,
  TcpTlsOptions,
  TcpTraffic,
  TcpTransportDeps,
  TcpTransportOptions,
} from "./tcp-options.js";
export type { TcpTransportStats } from "./tcp-transport.js";
export { TcpTransport } from "./tcp-transport.js";
export type {
  OutgoingStream,
  PeerAddress,
  PeerState,
  Transport,
  TransportHandler,
} from "./transport.js";
export { MAX_STREAM_HEADER_BYTES } from "./transport.js";
