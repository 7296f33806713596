// A replicated object: an initial state and a function that applies commands to it.

export type {
  Issue as ServiceSchemaIssue,
  StandardSchema as ServiceSchema,
  ValueCodec,
  Verdict as ServiceSchemaResult,
} from "@titan/kv-common";
export type { CallOptions } from "../host/raft-group.js";
export type { Service, ServiceMember, ServiceStatus } from "./api.js";
export type { RaftServiceErrorCode, RaftServiceErrorInit } from "./errors.js";
export { isRaftServiceError, RaftServiceError } from "./errors.js";
export { openService } from "./open-service.js";
export type { ServiceCodec, ServiceOptions, Synchronous } from "./options.js";
