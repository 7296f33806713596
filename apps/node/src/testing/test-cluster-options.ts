/** What a test cluster is made of. */
import type { TlsOptions } from "@titan/client";
import { z } from "zod";
import { TLS_SETTINGS, usesTls } from "../config/tls-settings.js";
import type { NodeOptions } from "../start-node.js";

/** Settings of all nodes, as of `startNode`, and those of the test cluster itself. */
export interface TestClusterOptions
  extends Omit<
    NodeOptions,
    | ("nodeId" | "dataDir" | "grpcAddr" | "raftAddr" | "peers" | "join" | "bootstrap" | "ports")
    | ("advertiseGrpcAddr" | "advertiseRaftAddr" | "signal")
  > {
  /** Nodes at the start: 1 to 9. @default 3 */
  readonly nodes?: number | undefined;
  /**
   * Where nodes keep their data. `"memory"`: nothing is left behind, and a crash loses what was not synced, as a
   * power cut does. `"temporary"`: in directories of the system's for such; a crash loses nothing that was written,
   * as `kill -9`. @default "memory"
   */
  readonly storage?: "memory" | "temporary" | undefined;
  /** Longest that a wait takes before it fails, in milliseconds. @default 30_000 */
  readonly waitTimeoutMs?: number | undefined;
}

export const DEFAULT_WAIT_MS = 30_000;
export const DEFAULT_NODES = 3;
export const MAX_NODES = 9;

/** With TLS, the cluster's own clients use the nodes' certificate. */
export function clientTlsOf(options: TestClusterOptions): TlsOptions | undefined {
  const { tlsCertFile: certFile, tlsKeyFile: keyFile, tlsCaFile: caFile = certFile } = options;
  if (!usesTls(z.object(TLS_SETTINGS).parse(options))) return undefined;
  return { certFile, keyFile, caFile, serverName: options.tlsServerName };
}
