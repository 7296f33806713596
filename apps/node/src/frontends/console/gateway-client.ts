/**
 * An SDK client whose calls go through a gateway. It lets `@titan/collections` run in the node with
 * the rights, limits and audit log of the browser's user.
 */

import type { Connection, TitanClient } from "@titan/client";
import { unlessAborted } from "@titan/platform";
import { METHODS, type Methods } from "@titan/proto";
import type { ResponseOf } from "../../calls/rpc/calls.js";
import { CallError } from "../../calls/rpc/rpc-error.js";
import { statusNumberOf } from "../grpc/grpc-status.js";
import { fromLibrary } from "./api-error.js";
import type { Fields, Gateway, UnaryName } from "./gateway.js";

/** Shorter than the browser's limit, so that the user sees the reason. */
const TIMEOUT_MS = 30_000;

export async function withClient<Result>(
  gateway: Gateway,
  keyspace: string,
  use: (client: TitanClient) => Promise<Result>,
): Promise<Result> {
  const sdk = await import("@titan/client");
  const connection = connectionOf(gateway, (error) => {
    if (!(error instanceof CallError)) return error;
    const status = statusNumberOf(error.failure);
    const { message, reason, metadata, retryMs: retryAfterMs } = error.failure;
    const failure = { status, message, info: { reason, metadata }, retryAfterMs };
    return new sdk.RpcFailure(failure, { cause: error });
  });
  const client = new sdk.TitanClient(
    // No answer is lost within a process, so writes need no session.
    { discovery: false, exactlyOnce: false, timeoutMs: TIMEOUT_MS },
    { transport: { connect: () => Promise.resolve(connection) } },
  );
  const close = (): void => void client.close();
  gateway.signal.addEventListener("abort", close);
  try {
    return await use(client.keyspace(keyspace));
  } catch (error) {
    throw fromLibrary(error);
  } finally {
    gateway.signal.removeEventListener("abort", close);
    await client.close();
  }
}

function connectionOf(gateway: Gateway, toFailure: (error: unknown) => unknown): Connection {
  async function* stream<Name extends "scan" | "watch">(
    method: Name,
    request: Fields<Name>,
    signal: AbortSignal,
  ): AsyncGenerator<ResponseOf<Name>> {
    try {
      const end = AbortSignal.any([signal, gateway.signal]);
      for await (const page of gateway.stream(method, request, end)) yield received(method, page);
    } catch (error) {
      throw toFailure(error);
    }
  }
  return {
    async call(method, request, signal) {
      try {
        gateway.signal.throwIfAborted();
        const answer = await unlessAborted(gateway.call(method as UnaryName, request), signal);
        return received(method, answer) as never;
      } catch (error) {
        throw toFailure(error);
      }
    },
    scan: (request, signal) => stream("scan", request, signal),
    watch: (request, signal) => stream("watch", request, signal),
    isUp: () => true,
    close: () => undefined,
  };
}

/** The answer as it would arrive by gRPC: with all defaults, and sharing no bytes with the node. */
function received<Answer>(method: keyof Methods, answer: Answer): Answer {
  const { responseType } = METHODS[method];
  return responseType.decode(responseType.encode(answer as never).finish()) as Answer;
}
