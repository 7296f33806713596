/** The entry of the bundle that lives in the world. Every release exports these. */
export { Bitcask } from "@titan/bitcask";
export { isClientError, TitanClient } from "@titan/client";
export { startNode } from "@titan/node";
export { RaftHost } from "@titan/raft";
export { TcpTransport } from "@titan/raft/transport";
export { RaftWal } from "@titan/raft/wal";
