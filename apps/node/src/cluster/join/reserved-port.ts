/**
 * Holds the Raft port until the transport listens there. Others are told the address long before,
 * and a port that is taken is noticed before anything is founded.
 */

import { createServer } from "node:net";
import { reasonOf } from "@titan/platform";
import { hostOf, splitAddress } from "../../config/addresses.js";
import { NodeError } from "../../node-error.js";

export interface ReservedPort {
  /** `HOST:PORT` with the actual port. */
  readonly address: string;
  /** Frees the port. Idempotent. */
  release(): Promise<void>;
}

/** @throws NodeError `NODE_ADDRESS` */
export async function reservePort(address: string): Promise<ReservedPort> {
  const { host, port } = splitAddress(address);
  const server = createServer((socket) => socket.destroy());
  const found = await new Promise<number>((resolve, reject) => {
    server.once("error", reject);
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
    release: () => {
      released ??= new Promise<void>((resolve) => {
        server.close(() => resolve());
      });
      return released;
    },
  };
}

export function cannotListen(address: string, cause: unknown): NodeError {
  const why = reasonOf(cause);
  const advice = why.includes("EADDRINUSE")
    ? "another program listens there: stop it, or choose another address with --raft-addr"
    : "choose an address of this machine with --raft-addr";
  return new NodeError("NODE_ADDRESS", `cannot listen on ${address}: ${why}; ${advice}`, { cause });
}

/**
 * Different addresses of a host, which the system chose and may give to another program next.
 * @throws NodeError `NODE_ADDRESS`
 */
export async function addressesFreeNow(host: string, count: number): Promise<readonly string[]> {
  // All are held at once, or the system might give the same port twice.
  const ports = await Promise.all(Array.from({ length: count }, () => reservePort(`${host}:0`)));
  await Promise.all(ports.map((port) => port.release()));
  return ports.map(({ address }) => address);
}
