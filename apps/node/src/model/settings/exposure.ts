/** Whether other machines can reach a node, and whether it is protected from them. */

import type { ClusterMap } from "../map/cluster-map.js";
import { raftListenAddress } from "./addresses.js";
import { isLoopback } from "./host-port.js";
import type { PlacedSettings, Settings } from "./settings.js";
import { usesTls } from "./tls-settings.js";

/** The listeners beyond loopback. The metrics port does not count, as it has no keys or values. */
export function exposedAddresses(settings: PlacedSettings): string[] {
  const { grpcAddr, apiAddr, consoleAddr } = settings;
  return [grpcAddr, raftListenAddress(settings), apiAddr, consoleAddr]
    .filter((address) => address !== undefined)
    .filter((address) => !isLoopback(address));
}

/** Whether the node's own addresses, and those of the nodes that it lists, are all loopback. */
export function isConfinedToLoopback(settings: PlacedSettings): boolean {
  const { advertiseGrpcAddr, advertiseRaftAddr, peers, join } = settings;
  const listed = peers.flatMap(({ grpcAddr, raftAddr }) => [grpcAddr, raftAddr]);
  const named = [advertiseGrpcAddr, advertiseRaftAddr, ...listed, ...join];
  return (
    exposedAddresses(settings).length === 0 &&
    named.every((address) => address === undefined || isLoopback(address))
  );
}

/**
 * Returns why the node must not start, if it is exposed and not protected. It needs both halves:
 * without TLS, the Raft port admits anybody as a node, and TLS alone admits any client.
 * @param savedMap the map in the node's data directory
 */
export function exposureProblem(
  settings: PlacedSettings,
  savedMap: ClusterMap | undefined,
): string | undefined {
  const [address] = exposedAddresses(settings);
  if (address === undefined || settings.insecure) return undefined;
  const gaps = [tlsGap(settings), accessGap(settings, savedMap)].filter((gap) => gap !== undefined);
  if (gaps.length === 0) return undefined;
  return [
    `this node would listen beyond loopback, at ${address}, without ${gaps.map(({ name }) => name).join(" and ")}, ` +
      "so anybody who reaches it could read and delete all data.",
    ...gaps.map(({ name, remedy }) => `For ${name}, ${remedy}.`),
    "Or, if you trust every machine of the network, pass --insecure or set TITAN_INSECURE=true.",
    "See @titan/node/docs/operate/cluster.md",
  ].join(" ");
}

interface Gap {
  readonly name: string;
  readonly remedy: string;
}

function tlsGap(settings: Settings): Gap | undefined {
  if (!usesTls(settings)) {
    const remedy =
      "run `titan certs ca` and `titan certs node NAME HOST...`, and pass --tls-ca-file, " +
      "--tls-cert-file and --tls-key-file";
    return { name: "TLS", remedy };
  }
  const { tlsMode = "require" } = settings;
  if (tlsMode === "require") return undefined;
  return { name: "required TLS", remedy: `remove --tls-mode ${tlsMode}, which accepts plaintext` };
}

function accessGap(settings: Settings, savedMap: ClusterMap | undefined): Gap | undefined {
  const verifiesClients =
    usesTls(settings) && settings.tlsClientAuth === "RequireAndVerifyClientCert";
  if (settings.rootTokenFile !== undefined || savedMap?.access?.mode === "on" || verifiesClients) {
    return undefined;
  }
  const remedy = "run `openssl rand -hex 32 > root.token`, and pass --root-token-file root.token";
  return { name: "access control", remedy };
}
