/** The first stage of a node's startup, which opens everything that does not depend on other nodes. */

import { hostLookups } from "@titan/platform/host-lookups";
import { AccessControl } from "../calls/access/access-control.js";
import { StoreFailure } from "../cluster/control/store-failure.js";
import { createDialer } from "../cluster/join/cluster-dialer.js";
import { loadIdentity } from "../cluster/join/enter-cluster.js";
import { Founding } from "../cluster/join/founding.js";
import { chooseListenAddress } from "../cluster/join/listen-address.js";
import { reservePort } from "../cluster/join/reserved-port.js";
import type { NodeExtension } from "../frontends/node-extension.js";
import { type ComponentLogger, loggingAs } from "../model/logger.js";
import { interfaceWithOnly, raftListenAddress, systemRoutes } from "../model/settings/addresses.js";
import { isConfinedToLoopback } from "../model/settings/exposure.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import { openMonitoring } from "../monitoring/monitoring.js";
import { openTls } from "../security/tls/node-tls.js";
import { ClientSide } from "./client-side.js";
import { assertProtected, assertProtectedInAdvance } from "./exposure-check.js";
import { openData } from "./open-data.js";

export interface NodeDeps {
  readonly ports: StorePorts;
  readonly logger: ComponentLogger;
  /** Cancels a startup that is waiting for other nodes. */
  readonly signal: AbortSignal;
  readonly extension?: NodeExtension | undefined;
  /** Called whenever the node is listening but needs other nodes, or `titan init`, to complete its startup. */
  readonly onWaitingForPeers?: () => void;
}

/** The functions that close the resources opened so far. */
export type Opened = (() => Promise<unknown>)[];

export type LocalParts = Awaited<ReturnType<typeof openLocalParts>>;

/** Opens the certificates, the data directory and the ports. */
export async function openLocalParts(given: Settings, deps: NodeDeps, opened: Opened) {
  const { logger } = deps;
  const { clock, random } = deps.ports;
  const tls = await openTls(given, { clock, logger: logger.of("tls") });
  opened.push(async () => tls?.close());
  await assertProtectedInAdvance(given, deps.ports);
  const monitoring = await openMonitoring(given, { clock, logger, tls });
  opened.push(async () => monitoring?.close());
  const dialer = createDialer(tls);
  const data = await openData(given, loggingAs("store", deps));
  opened.push(() => data.close());
  const { path: dataDir, directory, log, ports } = data;
  // The identity is read again, since only now the lock keeps other writers out.
  const found = await directory.read();
  if (found?.member === undefined) directory.assertUnused(log.groupIds());
  const identity = await loadIdentity(directory, found, given.nodeId, random);
  const others = await directory.addressesOfOthers(identity);
  const settings = await chooseListenAddress({ ...given, dataDir }, others, {
    clock,
    logger,
    directory,
    signal: deps.signal,
    clusterId: identity.member?.clusterId,
    dialer,
    routes: systemRoutes,
    interfaceWithOnly,
    resolve: (host) => hostLookups().resolve(host),
  });
  await assertProtected(settings, directory);
  const { extension } = deps;
  // In a compatibility mode, the other store's command line is the request for a cluster.
  const isAutomatic = isConfinedToLoopback(settings) || extension !== undefined;
  const founding = new Founding(isAutomatic, settings.shards, clock);
  const failure = new StoreFailure(logger);
  const access = await AccessControl.load(settings, { clock, logger, tls, directory, founding });
  const raftPort = await reservePort(raftListenAddress(settings));
  opened.push(() => raftPort.release());
  const parts = { access, failure, identity, dialer, tls, raftPort, extension, founding };
  const front = new ClientSide({ ...parts, settings, ports, logger, monitor: monitoring?.calls });
  const frontends = await front.listen();
  const { self, health, server, webConsole } = frontends;
  opened.push(() => front.close(0));
  opened.push(async () => webConsole?.close());
  const isAlone = others.length + given.join.length === 0 && given.peers.length <= 1;
  tls?.checkAdvertised([self.grpcAddr, self.raftAddr], isAlone);
  monitoring?.watch({ nodeId: self.id, failure, founding, health, server, log });
  return { ...parts, ...frontends, settings, data, front, monitoring };
}
