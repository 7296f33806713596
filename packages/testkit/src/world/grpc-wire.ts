/** What the stand-ins for gRPC's client and server share. Messages travel in their real encoding. */
import type { Metadata, Status } from "nice-grpc-common";
import type { Endpoint } from "./network.js";
import { currentProcess } from "./world.js";

interface Codec {
  encode(message: unknown): { finish(): Uint8Array };
  decode(bytes: Uint8Array): unknown;
  fromPartial?(message: unknown): unknown;
}

export interface Method {
  readonly name: string;
  readonly requestType: Codec;
  readonly responseType: Codec;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

export interface Service {
  readonly fullName: string;
  readonly methods?: Readonly<Record<string, Method>>;
}

export interface Ending {
  readonly code: Status;
  readonly details: string;
  readonly trailer?: Metadata;
}

export type Frame =
  | {
      readonly type: "open";
      readonly id: number;
      readonly path: string;
      readonly metadata: Metadata;
    }
  | { readonly type: "message"; readonly id: number; readonly bytes: Uint8Array }
  | { readonly type: "header"; readonly id: number; readonly metadata: Metadata }
  | { readonly type: "half-close" | "cancel"; readonly id: number }
  | { readonly type: "status"; readonly id: number; readonly ending: Ending }
  | { readonly type: "preface" | "go-away" | "ping" | "pong" };

export interface KeepaliveOptions {
  readonly "grpc.keepalive_time_ms"?: number;
  readonly "grpc.keepalive_timeout_ms"?: number;
}

/**
 * The error message of grpc-js for a call that never reached a server. The SDK relies on this text.
 */
export const NOT_CONNECTED = "No connection established. Last error: connect ECONNREFUSED";

export function messageFrame(id: number, codec: Codec, message: unknown): Frame {
  const bytes = Buffer.from(codec.encode(codec.fromPartial?.(message) ?? message).finish());
  currentProcess().machine.world.traceBytes(bytes);
  return { type: "message", id, bytes };
}

/**
 * Passes a connection's frames to `onFrame`, and ends the connection when a ping goes unanswered.
 * @returns a function that ends the connection; `onEnd` is called however it ends
 */
export function openSession(
  endpoint: Endpoint,
  options: KeepaliveOptions,
  onFrame: (frame: Frame) => void,
  onEnd: () => void,
): () => void {
  const { "grpc.keepalive_time_ms": everyMs, "grpc.keepalive_timeout_ms": waitMs } = options;
  let cancel: (() => void) | undefined;
  const end = (): void => {
    cancel?.();
    endpoint.close();
    onEnd();
  };
  const pingLater = (): void => {
    cancel?.();
    if (everyMs === undefined) return;
    cancel = endpoint.process.schedule(everyMs, () => {
      endpoint.send({ type: "ping" });
      cancel = endpoint.process.schedule(waitMs ?? everyMs, end);
    });
  };
  endpoint.onClose = end;
  endpoint.onMessage = (frame: Frame) => {
    if (frame.type === "ping") endpoint.send({ type: "pong" });
    else if (frame.type === "pong") pingLater();
    else onFrame(frame);
  };
  pingLater();
  return end;
}

/** The messages that one side of a call has received. */
export class Inbox {
  readonly #messages: unknown[] = [];
  #end: { readonly error: Error | undefined } | undefined;
  #wake: (() => void) | undefined;

  push(message: unknown): void {
    this.#messages.push(message);
    this.#wake?.();
  }

  end(error?: Error): void {
    this.#end ??= { error };
    this.#wake?.();
  }

  abort(): void {
    this.#messages.length = 0;
    this.end(Object.assign(new Error("The operation has been aborted"), { name: "AbortError" }));
  }

  /** @param codec for messages that were pushed as bytes */
  async *read(codec?: Codec): AsyncGenerator {
    for (;;) {
      const message = this.#messages.shift();
      if (message !== undefined) yield codec?.decode(message as Uint8Array) ?? message;
      else if (this.#end?.error !== undefined) throw this.#end.error;
      else if (this.#end !== undefined) return;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
