/** Creates a service member that uses this machine's disk, clock and network. */

import { reasonOf } from "@titan/platform";
import { nodeFreeBytes, nodeHostPorts } from "../host/ports.js";
import { dial } from "../transport/tcp-dial.js";
import {
  type TcpTlsOptions,
  type TcpTransportDeps,
  toTcpContext,
} from "../transport/tcp-options.js";
import { TcpTransport } from "../transport/tcp-transport.js";
import { nodePorts } from "../wal/node-ports.js";
import type { Service } from "./api.js";
import { membershipRefused } from "./errors.js";
import { resolveOptions, type ServiceOptions } from "./options.js";
import { type ServiceDeps, startService } from "./start-service.js";

/** Matches connection failures caused by the settings of either side, which a retry cannot fix. */
const MISMATCH = /certificate|altnames|SSL routines|unauthorized|wrong-cluster|bad-magic/i;
/**
 * Matches a closed connection. This may mean that the two sides disagree on TLS, or only that the
 * server behind a proxy is still starting.
 */
const HANG_UP = /closed during the handshake|ECONNRESET|socket disconnected/;
const MAX_HANG_UPS = 30;

/**
 * Starts one member of a replicated object. With `peers`, and on a restart, it resolves without
 * waiting for the others. With `join` and an empty directory, it resolves once this member votes.
 * @throws TypeError or RangeError for an invalid option; RaftServiceError if it cannot join; what
 *   `openHost` throws if the directory or the address cannot be used
 */
export async function openService<State extends object, Command, Result>(
  options: ServiceOptions<State, Command, Result>,
): Promise<Service<State, Command, Result>> {
  const settings = resolveOptions(options);
  const { nodeId, cluster, tls, insecure, listen = settings.address } = settings;
  const ports = { ...nodePorts(), ...nodeHostPorts() };
  const tcp = { nodeId, cluster, listen, ports };
  const deps = {
    ports,
    transport: new TcpTransport(tcp, { insecure, ...(tls && { tls }) }),
    identify: explained((address) => identify(tcp, tls, address)),
    freeBytesOf: nodeFreeBytes,
  };
  return (await startService(deps, settings)) as Service<State, Command, Result>;
}

/**
 * Finds the ID of the node at `address`. It first connects with an ID that no node has, because the
 * refusal names the actual node. A second connection then verifies the other settings.
 */
async function identify(tcp: TcpTransportDeps, tls: TcpTlsOptions | undefined, address: string) {
  let found: number | undefined;
  const knock = async (peer: number, secure: TcpTlsOptions | undefined): Promise<void> => {
    const context = toTcpContext(tcp, {
      ...(secure && { tls: secure }),
      observer: {
        onFault: (_, detail) => {
          found ??= detail.found;
        },
      },
    });
    const target = { peer, address, purpose: "stream" } as const;
    (await dial(context, target, new AbortController().signal)).socket.destroy();
  };
  const nobody = Number.MAX_SAFE_INTEGER;
  await knock(nobody, tls && { ...tls, authorize: () => true }).catch((error: unknown) => {
    if (found === undefined) throw error;
  });
  const peer = found ?? nobody;
  if (peer !== tcp.nodeId) await knock(peer, tls);
  return peer;
}

/** Adds advice to the errors of `find`, and turns those that a retry cannot fix into refusals. */
function explained(find: ServiceDeps["identify"]): ServiceDeps["identify"] {
  let hangUps = 0;
  return (address) =>
    find(address).catch((error: unknown) => {
      const reason = reasonOf(error).replace(/^node \d+ at /, "");
      const message = `${reason}; check that a member runs there, with the same cluster and tls options`;
      hangUps = HANG_UP.test(reason) ? hangUps + 1 : 0;
      const isFinal = MISMATCH.test(reason) || hangUps >= MAX_HANG_UPS;
      throw isFinal ? membershipRefused(`cannot join ${message}`) : new Error(message);
    });
}
