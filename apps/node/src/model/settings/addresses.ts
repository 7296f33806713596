/** Where a node listens, and which addresses it advertises. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { hostLookups } from "@titan/platform/host-lookups";
import { NodeError } from "../node-error.js";
import { hostOf, isWildcard, nextPort, splitAddress } from "./host-port.js";
import { DEFAULT_GRPC_ADDR, type PlacedSettings, type Settings } from "./settings.js";

/** The address on which to listen for peers. By default, its port follows the client port. */
export function raftListenAddress({ grpcAddr, raftAddr }: PlacedSettings): string {
  return raftAddr ?? nextPort(grpcAddr);
}

/**
 * The address that this node advertises.
 * @param bound the address listened on, with its actual port
 * @param given the operator's choice, in which port 0 stands for the actual port
 */
export function advertisedAddress(
  bound: string,
  given: string | undefined,
  hostname: string,
): string {
  const { port } = splitAddress(bound);
  if (given !== undefined) {
    const wanted = splitAddress(given);
    return wanted.port === 0 ? `${wanted.host}:${port}` : given;
  }
  return isWildcard(bound) ? `${hostname}:${port}` : bound;
}

type ListenSettings = Pick<Settings, "grpcAddr" | "raftAddr" | "nodeId" | "peers" | "join">;
type Placement = Pick<PlacedSettings, "grpcAddr">;

export interface Routes {
  /**
   * Returns the local address that this machine would use to reach a host, or undefined if there is
   * no route.
   */
  sourceOf(host: string, port: number): Promise<string | undefined>;
  isOwn(address: string): boolean;
}

/**
 * Chooses where to listen when `--grpc-addr` is not given. A standalone node listens on loopback,
 * the default. Any other node uses its address in `--peers` if that is an IP address of this
 * machine, or else the address from which this machine reaches the other nodes.
 * @param known the gRPC addresses of other nodes in the saved map
 * @throws NodeError `NODE_ADDRESS` when there is no route to any of them
 */
export async function withReachableAddress<Given extends ListenSettings>(
  settings: Given,
  known: readonly string[],
  routes: Routes = systemRoutes,
): Promise<Given & Placement> {
  const { grpcAddr = DEFAULT_GRPC_ADDR, nodeId, peers, join } = settings;
  if (settings.grpcAddr !== undefined) return { ...settings, grpcAddr };
  const others = peers.filter(({ id }) => id !== nodeId).map((peer) => peer.grpcAddr);
  const members = [...join, ...others, ...known];
  // A node that is alone in `--peers` has only its own entry to go by.
  const seeds = members.length > 0 ? members : peers.map((peer) => peer.grpcAddr);
  if (seeds.length === 0) return { ...settings, grpcAddr };
  const placed = await place(settings, seeds, routes);
  if (placed !== undefined) return placed;
  throw new NodeError(
    "NODE_ADDRESS",
    `cannot choose a listen address, because ${seeds.join(", ")} cannot be resolved or has no route: ` +
      "check the host names, DNS and the network, or set --grpc-addr",
  );
}

/** @returns undefined if the node has no local address in `--peers`, and no route to a seed */
async function place<Given extends ListenSettings>(
  settings: Given,
  seeds: readonly string[],
  routes: Routes,
): Promise<(Given & Placement) | undefined> {
  const { raftAddr, nodeId, peers } = settings;
  const listed = peers.find(({ id }) => id === nodeId);
  if (listed !== undefined && routes.isOwn(hostOf(listed.grpcAddr))) {
    return { ...settings, grpcAddr: listed.grpcAddr, raftAddr: raftAddr ?? listed.raftAddr };
  }
  for (const seed of seeds) {
    const source = await routes.sourceOf(hostOf(seed), splitAddress(seed).port);
    if (source === undefined) continue;
    const own = source.includes(":") ? `[${source}]` : source;
    const at = (address: string): string => `${own}:${splitAddress(address).port}`;
    return {
      ...settings,
      grpcAddr: at(listed?.grpcAddr ?? DEFAULT_GRPC_ADDR),
      raftAddr: raftAddr ?? (listed && at(listed.raftAddr)),
    };
  }
  return undefined;
}

export const systemRoutes: Routes = {
  sourceOf,
  isOwn: (address) =>
    (isIP(address) === 4 && address.startsWith("127.")) ||
    Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address)),
};

const LINK_LOCAL = /^(169\.254\.|fe80:)/;

/**
 * Returns the name of the network interface whose only address of that family is `ip`, ignoring
 * link-local addresses.
 */
export function interfaceWithOnly(ip: string): string | undefined {
  for (const [name, all = []] of Object.entries(networkInterfaces())) {
    const alike = all.filter(
      ({ address }) => isIP(address) === isIP(ip) && !LINK_LOCAL.test(address),
    );
    if (alike.length === 1 && alike[0]?.address === ip) return name;
  }
  return undefined;
}

/**
 * Finds the source address by connecting a UDP socket, which consults the routing table but sends
 * nothing.
 */
async function sourceOf(host: string, port: number): Promise<string | undefined> {
  try {
    const [address = host] = await hostLookups().resolve(host);
    const socket = createSocket(isIP(address) === 6 ? "udp6" : "udp4");
    try {
      const connected = once(socket, "connect");
      socket.connect(port, address);
      await connected;
      return socket.address().address;
    } finally {
      socket.close();
    }
  } catch {
    return undefined;
  }
}
