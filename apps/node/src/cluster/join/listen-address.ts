/**
 * Chooses the address on which a node in `--peers` listens.
 *
 * For example, the node is listed as 10.0.0.5, but no interface has that address at boot. Either
 * the network is not up yet, or the node is behind NAT and should use another interface, which may
 * be public. If the file `listen-address` shows that the node has listened on 10.0.0.5 before, it
 * waits for that address.
 */

import { NodeError } from "../../model/node-error.js";
import { withReachableAddress } from "../../model/settings/addresses.js";
import { hostOf, isLoopback } from "../../model/settings/host-port.js";
import type { PlacedSettings, Settings } from "../../model/settings/settings.js";
import { readRecord, writeRecord } from "./address-record.js";
import { createPause, type ListenDeps, routesFrom } from "./address-wait.js";
import { chooseJoinedAddress, type JoinedDeps } from "./joined-address.js";

const ADVICE = "to move the node, change its entry in --peers or set --grpc-addr";

/**
 * As {@link withReachableAddress}, but waits for an address that the node has had.
 * @throws NodeError `NODE_ADDRESS`, `NODE_STOPPED`
 */
export async function chooseListenAddress(
  settings: Settings,
  known: readonly string[],
  deps: JoinedDeps,
): Promise<PlacedSettings> {
  const place = (): Promise<PlacedSettings> => withReachableAddress(settings, known, deps.routes);
  const entry = settings.peers.find(({ id }) => id === settings.nodeId);
  if (settings.grpcAddr !== undefined) return place();
  if (entry === undefined) return chooseJoinedAddress(settings, known, deps);
  const hosts = new Set([hostOf(entry.grpcAddr), hostOf(entry.raftAddr)]);
  const advertised = hostOf(settings.advertiseGrpcAddr ?? entry.grpcAddr);
  const record = await readRecord(deps);
  if (record !== undefined) {
    // The record of a node that was not listed at its last start has no hosts.
    const { ip, host = ip } = record;
    const applies = (record.advertised ?? ip) === advertised && hosts.has(host);
    if (applies && (await waitForAddress({ host, ip }, place, deps))) {
      if (record.host === undefined) await writeRecord({ host, ip, advertised }, deps);
      return withReachableAddress(settings, known, routesFrom(ip, deps.routes));
    }
  }
  const placed = await place();
  // A loopback address is always available, so it needs no record.
  if (isLoopback(placed.grpcAddr)) return placed;
  const ip = hostOf(placed.grpcAddr);
  for (const host of hosts) {
    if ((await resolvesTo(host, ip, deps)) !== true) continue;
    await writeRecord({ host, ip, advertised }, deps);
    return placed;
  }
  deps.logger.info(
    { listed: entry.grpcAddr, listen: placed.grpcAddr },
    "listening at another address than the one in --peers, as behind NAT",
  );
  return placed;
}

/** @returns false if the recorded name now has other addresses, which is a deliberate move */
async function waitForAddress(
  { host, ip }: { readonly host: string; readonly ip: string },
  place: () => Promise<unknown>,
  deps: ListenDeps,
): Promise<boolean> {
  const { logger, routes } = deps;
  const pause = createPause(
    { address: ip, advice: ADVICE },
    "waiting until this machine has the node's address in --peers",
    deps,
  );
  for (let round = 0; (await resolvesTo(host, ip, deps)) !== false; round++) {
    if (routes.isOwn(ip)) return true;
    if (round === 0) {
      // If there is no route to any other node, fail instead of waiting, like any other node would.
      await place().catch((cause: unknown) => {
        const message = `this machine lacks ${ip}, the node's address in --peers, and cannot reach the other nodes: start it when the network is up; ${ADVICE}`;
        throw new NodeError("NODE_ADDRESS", message, { cause });
      });
    }
    await pause();
  }
  logger.warn(
    { host, address: ip },
    "the node's name in --peers no longer resolves to its address, so it moves",
  );
  return false;
}

/** @returns undefined if `host` cannot be resolved, as while the network is coming up */
async function resolvesTo(
  host: string,
  ip: string,
  deps: ListenDeps,
): Promise<boolean | undefined> {
  const ips = await deps.resolve(host).catch(() => undefined);
  return ips?.includes(ip);
}
