/** Describes additional gRPC services that a front end serves alongside Titan's own API. */

import type { MethodName, Unary } from "./calls.js";

export interface ExtraMethod {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** The method of Titan's API under which this one is authorized, counted and logged. */
  readonly method: MethodName;
  /** Never throws: a malformed request becomes a value that `handle` refuses. */
  readonly decode: (bytes: Buffer) => unknown;
  readonly encode: (answer: unknown) => Buffer;
  readonly handle: Unary<unknown, unknown>;
}

/** What reflection says about the services. They are declared in one file. */
export interface ExtraSchema {
  readonly serviceNames: readonly string[];
  readonly fileName: string;
  /** A google.protobuf.FileDescriptorProto in wire format. */
  readonly descriptor: Uint8Array;
  /** The full names of the services, methods, messages and enumerations. */
  readonly symbols: ReadonlySet<string>;
}

export interface ExtraServices {
  readonly schema: ExtraSchema;
  readonly methods: readonly ExtraMethod[];
}
