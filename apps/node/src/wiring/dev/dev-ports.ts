/** Finds out which ports a local cluster can use. */

import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { posixCode } from "@titan/platform";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";

const FIRST_PORTS = { consoleAddr: 7440, apiAddr: 7460 };
const LAST_PORT = 7499;
const claimed = new Set<number>();

/** The first free loopback address for a listener, other than the ports in `planned`. */
export async function freeAddressFor(
  name: keyof typeof FIRST_PORTS,
  planned: readonly string[],
): Promise<string> {
  const taken = new Set(planned.map((address) => splitAddress(address).port));
  for (let port = FIRST_PORTS[name]; port <= LAST_PORT; port += 1) {
    const address = `127.0.0.1:${port}`;
    if (taken.has(port) || !(await claim(port))) continue;
    if ((await refusalOf(address)) === undefined) return address;
  }
  return "127.0.0.1:0";
}

/**
 * Reserves a TCP port by holding the UDP port of the same number until this process exits.
 * Otherwise another local cluster could choose the port before its node listens, or while the node
 * restarts.
 */
function claim(port: number): Promise<boolean> {
  if (claimed.has(port)) return Promise.resolve(true);
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", (error) => {
      socket.close();
      resolve(posixCode(error) !== "EADDRINUSE");
    });
    socket.bind({ port, address: "127.0.0.1", exclusive: true }, () => {
      claimed.add(port);
      resolve(true);
    });
  });
}

/** @returns the error code of listening on the address, if there is one */
export function refusalOf(address: string): Promise<string | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", (error) => resolve("code" in error ? String(error.code) : error.message));
    server.listen(splitAddress(address).port, hostOf(address), () => {
      server.close(() => resolve(undefined));
    });
  });
}
