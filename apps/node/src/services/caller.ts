/** Who makes a call, and which method is called. */
import type { Methods } from "@titan/proto";
import type { CallContext, Metadata } from "nice-grpc";

/** A method of the contract, such as `"compareAndSet"`. */
export type MethodName = keyof Methods;

/** The client of one gRPC call. All calls in a pipeline share one. */
export interface Caller {
  /** `HOST:PORT` of the client's end of the connection. */
  readonly address: string;
  readonly metadata: Metadata;
  /** Known once {@link Caller.authorize} has run. Undefined without valid credentials. */
  readonly user: string | undefined;
  /**
   * Judges a request by the current access rules.
   * @returns undefined if it is allowed at once; otherwise a promise that rejects if it is denied
   */
  authorize(method: MethodName, request: unknown): Promise<void> | undefined;
  /**
   * Calls `onDenied` when a running stream is no longer allowed.
   * @returns a function to call when the stream ends
   */
  supervise(method: MethodName, request: unknown, onDenied: (error: unknown) => void): () => void;
  /** Records how an allowed call ended, if it is administrative. `code` is "OK" or a reason. */
  audit(method: MethodName, request: unknown, code: string): void;
}

/** A caller who may do everything. */
export function unrestrictedCaller({ peer, metadata }: CallContext): Caller {
  return {
    address: peer,
    metadata,
    user: undefined,
    authorize: () => undefined,
    supervise: () => () => undefined,
    audit: () => undefined,
  };
}

export type RequestOf<Name extends MethodName> = ReturnType<Methods[Name]["requestType"]["decode"]>;

export type ResponseOf<Name extends MethodName> = ReturnType<
  Methods[Name]["responseType"]["decode"]
>;
