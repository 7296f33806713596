/** Creates a host that uses this machine's disk, clock and network. */

import { join, resolve } from "node:path";
import type { TcpTransportOptions } from "../transport/tcp-options.js";
import { TcpTransport } from "../transport/tcp-transport.js";
import type { PeerAddress } from "../transport/transport.js";
import { NodeFileSystem, nodePorts } from "../wal/node-ports.js";
import type { RaftWalOptions } from "../wal/options.js";
import { RaftWal } from "../wal/raft-wal.js";
import { checkOpenHost } from "./arguments.js";
import type { RaftHostOptions } from "./options.js";
import { nodeFreeBytes, nodeHostPorts } from "./ports.js";
import { RaftHost } from "./raft-host.js";
import { HostDirectory } from "./snapshot/host-directory.js";

export interface OpenHostInit {
  /** This host's id in all of its groups: unique for the life of the cluster, never reused. */
  readonly nodeId: number;
  /** The cluster's name, the same on all its hosts. Hosts with another name are refused. */
  readonly cluster: string;
  /** Holds the log and the snapshots; made if it is not there. No other host may use it. */
  readonly directory: string;
  /** Where the hosts are reached, by node id, this one too: `"host:port"`. */
  readonly peers: Readonly<Record<number, PeerAddress>>;
  /** Where to listen. @default this host's entry in `peers` */
  readonly listen?: PeerAddress;
}

export interface OpenHostOptions {
  readonly host?: RaftHostOptions;
  readonly log?: RaftWalOptions;
  readonly transport?: Omit<TcpTransportOptions, "peers">;
}

/** A running host with its log and transport. */
export interface OpenHost {
  readonly host: RaftHost;
  readonly log: RaftWal;
  readonly transport: TcpTransport;
  /** Closes the host, then its log. Idempotent. */
  readonly close: () => Promise<void>;
}

/**
 * Opens a log on disk and starts a host on it that talks TCP.
 * @throws RangeError for an option out of range; what `RaftWal.open` and `RaftHost.start` throw
 */
export async function openHost(
  init: OpenHostInit,
  options: OpenHostOptions = {},
): Promise<OpenHost> {
  checkOpenHost(init, options);
  const { nodeId, cluster, peers, listen = peers[nodeId] ?? "" } = init;
  const directory = resolve(init.directory);
  const ports = nodeHostPorts();
  const transport = new TcpTransport(
    { nodeId, cluster, listen, ports },
    { ...options.transport, peers },
  );
  const log = await RaftWal.open(join(directory, "log"), nodePorts(), options.log);
  let snapshots: HostDirectory | undefined;
  try {
    snapshots = new HostDirectory(new NodeFileSystem(), directory);
    const freeBytes = nodeFreeBytes(snapshots.systemPath);
    const deps = { nodeId, log, transport, ports, freeBytes, snapshots };
    const host = await RaftHost.start(deps, options.host);
    const close = async (): Promise<void> => {
      await host.close();
      await log.close();
    };
    return { host, log, transport, close };
  } catch (error) {
    snapshots?.release();
    await transport.close().catch(() => undefined);
    await log.close().catch(() => undefined);
    throw error;
  }
}
