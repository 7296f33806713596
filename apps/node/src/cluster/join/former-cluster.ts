/**
 * Whether there is a cluster that this node belonged to before its disk was emptied. Such a node knows nothing but its own
 * address; the others do, and go on dialling it. So whoever listens there for a while hears of them.
 */

import { TcpTransport } from "@titan/raft/transport";
import { splitAddress } from "../../config/addresses.js";
import type { NodeTls } from "../../tls/node-tls.js";
import type { MembershipDeps } from "./membership.js";
import type { ReservedPort } from "./reserved-port.js";

/** Nodes dial a lost one at least every two seconds, and up to three may pass until an address is known to be dead. */
const LISTEN_MS = 5_000;
const NO_CLUSTER = "none";
const LOOPBACK = /^(127\.[\d.]+|localhost|\[::1\])$/;

type FormerClusterDeps = Pick<MembershipDeps, "clock" | "random" | "logger" | "signal"> & {
  readonly tls?: NodeTls | undefined;
};

/**
 * Listens at the port for other nodes, in the place of what reserves it, until one of them calls.
 * @returns that node's IP address; undefined when none has called, and at once where only this machine could
 * @throws RaftTransportError `RAFT_TRANSPORT_LISTEN_FAILED`
 */
export async function callerFromFormerCluster(
  port: ReservedPort,
  { clock, random, logger, signal, tls }: FormerClusterDeps,
): Promise<string | undefined> {
  const listen = port.address;
  if (LOOPBACK.test(splitAddress(listen).host)) return undefined;
  await port.release();
  logger.info({ listen }, "listens for nodes of a cluster that exists before it founds one");
  let end: (caller?: string) => void = () => undefined;
  const heard = new Promise<string | undefined>((resolve) => {
    end = resolve;
  });
  const observer = {
    onFault: (fault: string, { address = "an unknown address" }: { readonly address?: string }) => {
      if (fault === "wrong-cluster") end(address);
    },
  };
  const ports = { clock, random };
  const transport = new TcpTransport(
    { nodeId: 1, cluster: NO_CLUSTER, listen, ports },
    { observer, security: tls?.raftSecurity() },
  );
  const onStop = (): void => end();
  signal.addEventListener("abort", onStop);
  const cancel = clock.schedule(LISTEN_MS, onStop);
  try {
    await transport.start({
      onFrame: () => undefined,
      onPeerState: () => undefined,
      onStream: () => Promise.reject(new Error("this node belongs to no cluster")),
    });
    return signal.aborted ? undefined : await heard;
  } finally {
    cancel();
    signal.removeEventListener("abort", onStop);
    await transport.close();
  }
}
