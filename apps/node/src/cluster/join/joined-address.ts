/**
 * Keeps a node that is not listed in `--peers` at its last IP address. Such a node listens at the
 * source address of its route to the other nodes. If its usual interface comes up late at boot, the
 * default route gives a different address, perhaps a public one. So the node changes its address
 * only on evidence that the change is real, or after a wait. The wait covers cases without
 * evidence, as when no other member is running.
 */

import { BlockList, isIP } from "node:net";
import { waitFor } from "@titan/platform";
import { withReachableAddress } from "../../model/settings/addresses.js";
import { hostOf, isLoopback, splitAddress } from "../../model/settings/host-port.js";
import type { PlacedSettings, Settings } from "../../model/settings/settings.js";
import { endOf } from "../../model/waiting.js";
import { type AddressRecord, readRecord, writeRecord } from "./address-record.js";
import { createPause, type ListenDeps, routesFrom } from "./address-wait.js";
import type { ClusterDialer } from "./cluster-dialer.js";

export interface JoinedDeps extends ListenDeps {
  /** Undefined until the node is a member. */
  readonly clusterId: string | undefined;
  readonly dialer: Pick<ClusterDialer, "hello" | "reaches">;
  /** Names the network interface on which `ip` is the only address, if there is one. */
  readonly interfaceWithOnly: (ip: string) => string | undefined;
}

interface Start {
  readonly settings: Settings;
  /** The gRPC addresses of the other nodes in the saved map. */
  readonly known: readonly string[];
  readonly record: AddressRecord;
}

/**
 * An ordinary start waits only this long for a DNS lookup, because the name may no longer be in
 * use.
 */
const LOOKUP_MS = 1_000;
const EVIDENCE_MS = 30_000;
/**
 * The wait before moving within the same subnet. It is short because the network is up, and only
 * further addresses of the interface may be late.
 */
const SAME_NETWORK_WAIT_MS = 3_000;
const OTHER_NETWORK_WAIT_MS = 60_000;
const ADVICE = "to move the node, start another member, update --join or set --grpc-addr";

/**
 * As {@link withReachableAddress}, but waits for the last address unless the node has moved.
 * @throws NodeError `NODE_ADDRESS`, `NODE_STOPPED`
 */
export async function chooseJoinedAddress(
  settings: Settings,
  known: readonly string[],
  deps: JoinedDeps,
): Promise<PlacedSettings> {
  const routed = await withReachableAddress(settings, known, deps.routes);
  // A loopback address is always available and not reachable from outside, so there is nothing to
  // wait for.
  if (isLoopback(routed.grpcAddr)) return routed;
  const record = await readRecord(deps);
  let ip = hostOf(routed.grpcAddr);
  if (record !== undefined && record.ip !== ip) {
    ip = await waitForAddressOrMove({ settings, known, record }, deps);
  }
  const lookups = hostsIn(settings).map(async (host) => {
    let ips = recordedIps(record, host) ?? [];
    const lookup = deps.resolve(host).then((found) => {
      ips = found;
    });
    await waitFor(deps.clock, LOOKUP_MS, deps.signal, (wake) => void lookup.then(wake, wake));
    return { host, ips };
  });
  await writeRecord(
    { ip, interface: deps.interfaceWithOnly(ip), lookups: await Promise.all(lookups) },
    deps,
  );
  return withReachableAddress(settings, known, routesFrom(ip, deps.routes));
}

/** @returns the IP address to listen at */
async function waitForAddressOrMove(start: Start, deps: JoinedDeps): Promise<string> {
  const last = start.record.ip;
  const pause = createPause(
    { address: last, advice: ADVICE },
    "waiting until this machine has the node's last address, or a member responds from another",
    deps,
  );
  let route: { readonly ip: string | undefined; readonly sinceMs: number } | undefined;
  for (; ; await pause()) {
    const ip = await routedIp(start, deps);
    if (route === undefined || route.ip !== ip) route = { ip, sinceMs: deps.clock.monotonicMs() };
    if (ip === last) return last;
    if (ip === undefined) continue;
    const reason = await evidenceOfMove(ip, start, deps);
    // The last address may have come up meanwhile, and carried the member's response.
    if (deps.signal.aborted || (await routedIp(start, deps)) !== ip) continue;
    if (reason !== undefined) {
      deps.logger.info({ from: last, to: ip, reason }, "the node moves to another address");
      return ip;
    }
    // A node that was never admitted may have recorded the wrong address.
    if (deps.routes.isOwn(last)) return deps.clusterId === undefined ? ip : last;
    if (deps.clock.monotonicMs() - route.sinceMs >= longestWaitMs(last, ip)) {
      deps.logger.warn({ from: last, to: ip }, "the node moves, since its last address is missing");
      return ip;
    }
  }
}

/**
 * How long to wait for the last address before moving without evidence. Without evidence, the node
 * never moves from a private address to a public one.
 */
function longestWaitMs(from: string, to: string): number {
  if (isPrivate(from) && !isPrivate(to)) return Infinity;
  const isSameNetwork = isIP(from) === 4 && to.startsWith(from.replace(/\d+$/, ""));
  return isSameNetwork ? SAME_NETWORK_WAIT_MS : OTHER_NETWORK_WAIT_MS;
}

/** The ranges of RFC 1918, RFC 6598 and RFC 4193. */
function isPrivate(ip: string): boolean {
  const ranges = new BlockList();
  ranges.addSubnet("10.0.0.0", 8);
  ranges.addSubnet("172.16.0.0", 12);
  ranges.addSubnet("192.168.0.0", 16);
  ranges.addSubnet("100.64.0.0", 10);
  ranges.addSubnet("fc00::", 7, "ipv6");
  return ranges.check(ip, isIP(ip) === 6 ? "ipv6" : "ipv4");
}

/** @returns undefined while there is no route to any other node */
async function routedIp({ settings, known }: Start, deps: JoinedDeps): Promise<string | undefined> {
  const placed = await withReachableAddress(settings, known, deps.routes).catch(() => undefined);
  return placed && hostOf(placed.grpcAddr);
}

/**
 * Returns a description of the evidence that the node has really moved to `ip`, if there is any.
 * One kind is a member that responds. When all nodes move at once, no member can, so a changed
 * interface address or a changed DNS result also counts.
 */
async function evidenceOfMove(
  ip: string,
  start: Start,
  deps: JoinedDeps,
): Promise<string | undefined> {
  const { settings, known, record } = start;
  const name = deps.interfaceWithOnly(ip);
  if (name !== undefined && name === record.interface && isIP(ip) === isIP(record.ip)) {
    return `the only address of ${name} has changed`;
  }
  const end = endOf(deps.signal);
  let reason: string | undefined;
  const found = (evidence: string): void => {
    reason ??= evidence;
    end.abort();
  };
  // All seeds must have changed. If one is unchanged, the list may only have gained another member.
  const unmovedSeeds = new Set(seedsIn(settings).map(hostOf));
  // A lookup or a call that fails is no evidence.
  const checks = Promise.allSettled([
    ...hostsIn(settings).map(async (host) => {
      const ips = await newAddressesOf(host, ip, start, deps);
      if (ips.length === 0) return;
      const isSeed = unmovedSeeds.delete(host);
      if (!isSeed || ips.includes(ip) || unmovedSeeds.size === 0)
        found(`${host} leads to a new address`);
    }),
    ...[...new Set([...seedsIn(settings), ...known])].map(async (address) => {
      if (await memberResponds(address, ip, end.signal, deps)) found(`${address} responds`);
    }),
  ]);
  await waitFor(deps.clock, EVIDENCE_MS, end.signal, (wake) => void checks.then(wake));
  end.abort();
  return reason;
}

/**
 * Returns the new addresses of a host that has moved. A host that was merely added to the settings
 * to name a current member has not moved.
 */
async function newAddressesOf(
  host: string,
  sourceIp: string,
  { known, record }: Start,
  deps: JoinedDeps,
): Promise<readonly string[]> {
  const recorded = record.lookups?.flatMap(({ ips }) => ips) ?? [];
  const familiar = new Set([record.ip, record.advertised, ...recorded, ...known.map(hostOf)]);
  const before = recordedIps(record, host);
  // Without an earlier lookup of a familiar name, there is nothing to compare.
  if (before === undefined ? familiar.has(host) : before.length === 0) return [];
  const ips = await deps.resolve(host);
  const added = ips.filter((ip) => !familiar.has(ip));
  // A name that keeps one of its addresses may only have gained another member.
  return added.includes(sourceIp) || added.length === ips.length ? added : [];
}

async function memberResponds(
  address: string,
  sourceIp: string,
  signal: AbortSignal,
  { routes, dialer, clusterId }: JoinedDeps,
): Promise<boolean> {
  const source = await routes.sourceOf(hostOf(address), splitAddress(address).port);
  if (source !== sourceIp || !(await dialer.reaches(address))) return false;
  // The call may cross a public network, so it carries no join token.
  const answer = await dialer.hello(address, {}, signal);
  return clusterId === undefined || answer.clusterId === clusterId;
}

function seedsIn({ join, peers }: Settings): readonly string[] {
  return [...join, ...peers.map(({ grpcAddr }) => grpcAddr)];
}

function hostsIn(settings: Settings): readonly string[] {
  const { raftAddr, advertiseGrpcAddr, advertiseRaftAddr } = settings;
  const own = [raftAddr, advertiseGrpcAddr, advertiseRaftAddr].flatMap((address) => address ?? []);
  return [...new Set([...seedsIn(settings), ...own].map(hostOf))];
}

function recordedIps(
  record: AddressRecord | undefined,
  host: string,
): readonly string[] | undefined {
  return record?.lookups?.find((lookup) => lookup.host === host)?.ips;
}
