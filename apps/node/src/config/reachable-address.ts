/** Where a node listens that has others and was not told where: at the address by which this machine reaches them. */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { NodeError } from "../node-error.js";
import { splitAddress } from "./cluster-addresses.js";
import { DEFAULT_GRPC_ADDR } from "./cluster-settings.js";
import { type Settings } from "./settings.js";

/** What of the settings decides, and changes. */
type ListenSettings = Pick<Settings, "grpcAddr" | "raftAddr" | "nodeId" | "peers" | "join">;

/** What is asked of the machine's network. */
export interface Routes {
  /** The address that this machine would send from to a host; undefined when there is no way to it. */
  sourceOf(host: string, port: number): Promise<string | undefined>;
  /** Whether an IP address is one of this machine. */
  isOwn(address: string): boolean;
}

/**
 * The default address is for a node alone, as only this machine reaches it. With others the node listens where they do:
 * at the address and ports that `--peers` says of it. A name there may stand for loopback on this machine, and an
 * address for a router before it: then, and with `--join`, it is the address by which this machine reaches the others.
 * @param known gRPC addresses of other nodes that the data of this one names
 * @throws NodeError `NODE_ADDRESS` when no way leads to any of them
 */
export async function withReachableAddress<Given extends ListenSettings>(
  settings: Given,
  known: readonly string[],
  routes: Routes = systemRoutes,
): Promise<Given & { readonly grpcAddr: string }> {
  const { grpcAddr = DEFAULT_GRPC_ADDR, raftAddr, nodeId, peers, join } = settings;
  const others = peers.filter(({ id }) => id !== nodeId).map((peer) => peer.grpcAddr);
  const seeds = [...join, ...others, ...known];
  if (settings.grpcAddr !== undefined || seeds.length === 0) return { ...settings, grpcAddr };
  const listed = peers.find(({ id }) => id === nodeId);
  if (listed !== undefined && routes.isOwn(plainHost(listed.grpcAddr))) {
    return { ...settings, grpcAddr: listed.grpcAddr, raftAddr: raftAddr ?? listed.raftAddr };
  }
  for (const seed of seeds) {
    const source = await routes.sourceOf(plainHost(seed), splitAddress(seed).port);
    if (source === undefined) continue;
    const own = source.includes(":") ? `[${source}]` : source;
    const at = (address: string): string => `${own}:${splitAddress(address).port}`;
    return {
      ...settings,
      grpcAddr: at(listed?.grpcAddr ?? grpcAddr),
      raftAddr: raftAddr ?? (listed && at(listed.raftAddr)),
    };
  }
  throw new NodeError(
    "NODE_ADDRESS",
    `there is no way from here to ${seeds.join(", ")}, so it is not known where others reach this node: check the ` +
      "network and the names, or say where to listen with --grpc-addr",
  );
}

/** Without the brackets of IPv6. */
function plainHost(address: string): string {
  return splitAddress(address).host.replace(/^\[|\]$/g, "");
}

const systemRoutes: Routes = {
  sourceOf,
  isOwn: (address) =>
    (isIP(address) === 4 && address.startsWith("127.")) ||
    Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address)),
};

/** Asks the routing table. Sends nothing. */
async function sourceOf(host: string, port: number): Promise<string | undefined> {
  try {
    const { address, family } = await lookup(host);
    const socket = createSocket(family === 6 ? "udp6" : "udp4");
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
