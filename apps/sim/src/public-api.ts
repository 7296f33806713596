/**
 * The entry point of the builds that are compared. The paths are resolved in each build's own sources.
 */
export { Bitcask } from "@titan/bitcask";
export { isClientError, TitanClient } from "@titan/client";
export * as backups from "@titan/client/backup";
export * as collections from "@titan/collections";
export { openCollection } from "@titan/collections";
export { openQueue } from "@titan/collections/queue";
export { startNode } from "@titan/node";
export { RaftHost } from "@titan/raft";
export { TcpTransport } from "@titan/raft/transport";
export { RaftWal } from "@titan/raft/wal";
export { diagnose, judgedForRestart } from "../../../packages/client/src/doctor/index.js";
