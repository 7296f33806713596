/**
 * Keeps a node at its address in `--peers`. An address that is late at boot looks like one behind
 * NAT, for which the node would choose another interface, perhaps a public one. The file
 * `listen-address` tells the two apart.
 */

import { reasonOf, waitFor } from "@titan/platform";
import { z } from "zod";
import { decodeJson } from "../../model/json.js";
import { NodeError } from "../../model/node-error.js";
import { type Routes, withReachableAddress } from "../../model/settings/addresses.js";
import { hostOf } from "../../model/settings/host-port.js";
import type { PlacedSettings, Settings } from "../../model/settings/settings.js";
import { type MembershipDeps, stopped } from "./membership.js";
import type { NodeDirectory } from "./node-identity.js";
import { isLoopback } from "./reserved-port.js";

interface ListenDeps extends Pick<MembershipDeps, "clock" | "logger" | "signal"> {
  readonly directory: Pick<NodeDirectory, "mark" | "textOf">;
  readonly routes: Routes;
  /** Returns the IP addresses of a host, which may be one itself. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
}

/** The node listened at `ip`, which `host` in its entry stood for, and advertised `advertised`. */
const recordSchema = z.object({ host: z.string(), ip: z.string(), advertised: z.string() });
type ListenRecord = z.output<typeof recordSchema>;

const POLL_MS = 500;
const REPORT_MS = 10_000;
const ADVICE = "to move the node, change its entry in --peers or set --grpc-addr";

/**
 * As {@link withReachableAddress}, but waits for an address in `--peers` that the node has had.
 * @throws NodeError `NODE_ADDRESS`, `NODE_STOPPED`
 */
export async function chooseListenAddress(
  settings: Settings,
  known: readonly string[],
  deps: ListenDeps,
): Promise<PlacedSettings> {
  const place = (): Promise<PlacedSettings> => withReachableAddress(settings, known, deps.routes);
  const entry = settings.peers.find(({ id }) => id === settings.nodeId);
  if (entry === undefined || settings.grpcAddr !== undefined) return place();
  const hosts = new Set([hostOf(entry.grpcAddr), hostOf(entry.raftAddr)]);
  const advertised = hostOf(settings.advertiseGrpcAddr ?? entry.grpcAddr);
  const record = await readRecord(deps);
  const applies = record?.advertised === advertised && hosts.has(record.host);
  if (applies && (await waitForAddress(record, place, deps))) {
    // The route to the others may still lead through another interface.
    const routes: Routes = { ...deps.routes, sourceOf: async () => record.ip };
    return withReachableAddress(settings, known, routes);
  }
  const placed = await place();
  // Loopback is never late.
  if (isLoopback(placed.grpcAddr)) return placed;
  const ip = hostOf(placed.grpcAddr);
  for (const host of hosts) {
    if ((await standsFor(host, ip, deps)) !== true) continue;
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
  { host, ip }: ListenRecord,
  place: () => Promise<unknown>,
  deps: ListenDeps,
): Promise<boolean> {
  const { clock, logger, routes, signal } = deps;
  let reportedMs: number | undefined;
  while ((await standsFor(host, ip, deps)) !== false) {
    if (routes.isOwn(ip)) return true;
    if (reportedMs === undefined) {
      // Without any route, the start fails as that of every other node does.
      await place().catch((cause: unknown) => {
        const message = `this machine lacks ${ip}, the node's address in --peers, and cannot reach the other nodes: start it when the network is up; ${ADVICE}`;
        throw new NodeError("NODE_ADDRESS", message, { cause });
      });
    }
    if (reportedMs === undefined || clock.monotonicMs() - reportedMs >= REPORT_MS) {
      reportedMs = clock.monotonicMs();
      logger.warn(
        { address: ip, advice: ADVICE },
        "waiting until this machine has the node's address in --peers",
      );
    }
    await waitFor(clock, POLL_MS, signal);
    if (signal.aborted) throw stopped();
  }
  logger.warn(
    { host, address: ip },
    "the node's name in --peers no longer resolves to its address, so it moves",
  );
  return false;
}

/** @returns undefined if `host` cannot be resolved, as while the network is coming up */
async function standsFor(host: string, ip: string, deps: ListenDeps): Promise<boolean | undefined> {
  const ips = await deps.resolve(host).catch(() => undefined);
  return ips?.includes(ip);
}

/** @returns undefined if the file is missing or damaged */
async function readRecord({ directory }: ListenDeps): Promise<ListenRecord | undefined> {
  const text = await directory.textOf("listen-address");
  try {
    return decodeJson(recordSchema, Buffer.from(text));
  } catch {
    return undefined;
  }
}

/** A node with a full disk still has to start. */
async function writeRecord(record: ListenRecord, { directory, logger }: ListenDeps): Promise<void> {
  try {
    await directory.mark("listen-address", `${JSON.stringify(record)}\n`);
  } catch (error) {
    logger.warn({ problem: reasonOf(error) }, "the node's listen address could not be recorded");
  }
}
