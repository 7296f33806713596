/**
 * The Raft port. It is bound once, before its address is announced, and stays bound until the node
 * stops. Connections are dropped while no transport accepts them.
 */

import { createServer, type Socket } from "node:net";
import { reasonOf } from "@titan/platform";
import { NodeError } from "../../model/node-error.js";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";

export interface ReservedPort {
  /** `HOST:PORT` with the actual port. */
  readonly address: string;
  /** Passes new connections to `onConnection`, or drops them again if it is undefined. */
  accept(onConnection: ((socket: Socket) => void) | undefined): void;
  /** Frees the port. Idempotent. */
  release(): Promise<void>;
}

/** @throws NodeError `NODE_ADDRESS` */
export async function reservePort(address: string): Promise<ReservedPort> {
  const { host, port } = splitAddress(address);
  let receiver: ((socket: Socket) => void) | undefined;
  const server = createServer({ noDelay: true }, (socket) => {
    if (receiver === undefined) socket.destroy();
    else receiver(socket);
  });
  const found = await new Promise<number>((resolve, reject) => {
    // Later errors, such as EMFILE, lose one connection and are ignored.
    server.on("error", reject);
    server.listen({ port, host: hostOf(address), exclusive: true }, () => {
      const bound = server.address();
      resolve(typeof bound === "object" && bound !== null ? bound.port : 0);
    });
  }).catch((cause: unknown) => {
    throw cannotListen(address, cause);
  });
  let released: Promise<void> | undefined;
  return {
    address: `${host}:${found}`,
    accept: (onConnection) => {
      receiver = onConnection;
    },
    release: () => {
      released ??= new Promise<void>((resolve) => {
        server.close(() => resolve());
      });
      return released;
    },
  };
}

function cannotListen(address: string, cause: unknown): NodeError {
  const why = reasonOf(cause);
  const advice = why.includes("EADDRINUSE")
    ? "another program is using the address: stop it, or choose another address with --raft-addr"
    : "choose an address of this machine with --raft-addr";
  return new NodeError("NODE_ADDRESS", `cannot listen on ${address}: ${why}; ${advice}`, { cause });
}
