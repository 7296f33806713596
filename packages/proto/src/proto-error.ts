export type ProtoErrorCode =
  /** The input is truncated, has inconsistent lengths or invalid UTF-8, or repeats a message field. */
  | "PROTO_MALFORMED"
  /** A decoded number is beyond ±(2^53 - 1). Encoding one throws a `RangeError`. */
  | "PROTO_OUT_OF_RANGE"
  /** A list has more than 1,048,576 elements, which could exhaust memory. */
  | "PROTO_TOO_MANY";

/**
 * The most elements in one list of a message. An empty element takes two bytes on the wire and a
 * few hundred in memory, so without a limit a frame of a few megabytes could take hundreds of
 * megabytes.
 */
export const MAX_ELEMENTS = 1_048_576;

/** Thrown by `decode`, and by `encode` for `PROTO_TOO_MANY`. Nothing was sent or applied. */
export class ProtoError extends Error {
  override readonly name: string = "ProtoError";
  readonly code: ProtoErrorCode;

  constructor(code: ProtoErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
