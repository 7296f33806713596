/** The port of a fake node that takes direct connections too. It passes all others on to gRPC. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { encodeFrame, FRAME, FrameReader } from "@titan/platform/direct-frames";
import { PipelineRequest, PipelineResponse } from "@titan/proto";
import { type CallContext, Metadata } from "nice-grpc";
import type { ClientOptions } from "../../src/index.js";
import { resolveOptions } from "../../src/model/options.js";
import { type Connection, systemClock, type Transport } from "../../src/model/ports.js";
import { createGrpcTransport } from "../../src/transport/grpc-transport.js";

/** The carrier that fake nodes offer by default. vitest.config.ts runs some files with each. */
export const CARRIER = process.env["TITAN_CARRIER"] === "direct" ? "direct" : "grpc";
export const OFFER = "ticket proof";
/** A fake node finds this key only on a direct connection, and does not count the call. */
export const PROBE_KEY = "which carrier?";
export const DIRECT_PEER = "direct";

type Serve = (
  requests: AsyncIterable<PipelineRequest>,
  context: CallContext,
) => AsyncIterable<PipelineResponse>;

export class DirectPort {
  /** What arrived on each direct connection, apart from messages, pings and pongs. */
  readonly openings: string[][] = [];
  readonly sockets = new Set<Socket>();
  /** The answer to a hello. Without one, the node stays silent. */
  welcome: Buffer | undefined = encodeFrame(FRAME.welcome, Buffer.from("proof"));
  readonly #server = createServer({ noDelay: true });
  readonly #all = new Set<Socket>();

  /** @returns the port */
  async listen(port: number, grpcPort: number, serve: Serve): Promise<number> {
    this.#server.on("connection", (socket) => {
      this.#keep(socket).once("data", (first: Buffer) => {
        socket.pause().unshift(first);
        if (first[0] === FRAME.hello) return void this.#serve(socket, serve);
        const far = this.#keep(connect({ host: "127.0.0.1", port: grpcPort, noDelay: true }));
        socket.pipe(far).pipe(socket);
        far.once("close", () => socket.destroySoon());
        socket.once("close", () => far.destroy());
      });
    });
    await once(this.#server.listen(port, "127.0.0.1"), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  /** Takes no more connections, and asks the clients of direct ones to leave. */
  stop(): void {
    this.#server.close();
    for (const socket of this.sockets) socket.write(encodeFrame(FRAME.retire));
  }

  kill(): void {
    this.#server.close();
    for (const socket of this.#all) socket.destroy();
  }

  #keep(socket: Socket): Socket {
    this.#all.add(socket);
    return socket.on("error", () => {}).on("close", () => this.#all.delete(socket));
  }

  async #serve(socket: Socket, serve: Serve): Promise<void> {
    const opening: string[] = [];
    this.openings.push(opening);
    this.sockets.add(socket);
    const reader = new FrameReader(2 ** 26);
    const requests = new PassThrough({ objectMode: true });
    const gone = new AbortController();
    socket.on("close", () => {
      this.sockets.delete(socket);
      requests.end();
      gone.abort();
    });
    socket.resume().on("data", (chunk: Buffer) => {
      reader.push(chunk);
      for (let payload = reader.next(); payload; payload = reader.next()) {
        if (reader.kind === FRAME.message) requests.write(PipelineRequest.decode(payload));
        else if (reader.kind === FRAME.ping) socket.write(encodeFrame(FRAME.pong));
        else if (reader.kind !== FRAME.pong) opening.push(payload.toString());
        if (reader.kind === FRAME.hello && this.welcome) socket.write(this.welcome);
      }
    });
    const context = { peer: DIRECT_PEER, signal: gone.signal, metadata: Metadata() };
    for await (const response of serve(requests, context as CallContext))
      socket.write(encodeFrame(FRAME.message, PipelineResponse.encode(response).finish()));
  }
}

/** Whether the connection's next call travels on a direct connection. */
export async function isDirect(connection: Connection): Promise<boolean> {
  const request = { key: Buffer.from(PROBE_KEY), keyspace: "", read: undefined };
  return (await connection.call("get", request, new AbortController().signal, 60_000)).found;
}

/**
 * The real transport, except that a connection is up only once its direct one is. So a test's very first
 * call uses that.
 */
export function directTransport(options: ClientOptions): Transport {
  const resolved = resolveOptions(options);
  return {
    async connect(endpoint, signal, onLeader) {
      const transport = createGrpcTransport(resolved, systemClock);
      const connection = await transport.connect(endpoint, signal, onLeader);
      try {
        if (resolved.pipelining && resolved.maxMessageBytes >= 2 ** 23)
          while (!(await isDirect(connection))) signal.throwIfAborted();
        return connection;
      } catch (error) {
        connection.close();
        throw error;
      }
    },
  };
}
