/**
 * The entry point of the bundle that runs in the simulated world. Every release has these exports.
 */
export { Bitcask } from "@titan/bitcask";
export { isClientError, TitanClient } from "@titan/client";
export { startNode } from "@titan/node";
export { RaftHost } from "@titan/raft";
export { TcpTransport } from "@titan/raft/transport";
export { RaftWal } from "@titan/raft/wal";
