/**
 * Gives an empty node its first cluster map: it joins a cluster, or creates one with its peers.
 *
 * For example, `n1`, `n2` and `n3` start with the same `--peers`:
 * 1. Each generates a random join token, and calls Hello on the others, again and again.
 * 2. `titan init` calls one of them, which says so in its responses to Hello.
 * 3. Once all respond with the same list and `--shards`, `n1`, which has the lowest ID, creates a map
 *    with all tokens. Since no other node does, any number of requests give one cluster.
 * 4. `n2` and `n3` receive that map in the response to their next Hello.
 *
 * A node whose directory was erased has a new token, so it is not mistaken for the old member.
 */

import { randomHex } from "@titan/platform";
import type { HelloResponse, MissingNode } from "@titan/proto";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { genesisMap, type Self } from "../../model/map/genesis.js";
import type { NodeError } from "../../model/node-error.js";
import type { Settings } from "../../model/settings/settings.js";
import type { StaticPeer } from "../../model/settings/value-types.js";
import { DialFailure, digestOfPeers, raftUnreachable } from "./cluster-dialer.js";
import { IS_EMPTY } from "./founding.js";
import { foundersMap, foundingLevel, isTooOld } from "./level-checks.js";
import { joinCluster, type MembershipDeps, pause, refused, waitingLog } from "./membership.js";

const CLUSTER_ID_DIGITS = 32;
const GREETINGS_PER_PAUSE = 8;
const HAS_LEFT =
  "it has left a cluster, so it can only join one. To create a new one, empty its data directory";

interface Greeting {
  readonly peer: StaticPeer;
  readonly answer: HelloResponse | undefined;
  readonly problem: string;
}

/**
 * @param hasLeft whether the directory was emptied after a departure, which proves that a cluster exists
 * @throws NodeError `NODE_CLUSTER_REFUSED`, `NODE_STOPPED`
 */
export async function firstMap(
  { peers, join, autoJoin }: Pick<Settings, "peers" | "join" | "autoJoin">,
  hasLeft: boolean,
  deps: MembershipDeps,
): Promise<ClusterMap> {
  if (join.length > 0 && !autoJoin) return joinCluster(join, deps);
  const { self, founding } = deps;
  const others = peers.filter(({ id }) => id !== self.id);
  const isFounder = others.length < peers.length || peers.length + join.length === 0;
  const isFirst = isFounder && others.every(({ id }) => self.id < id);
  const digest = digestOfPeers(peers, founding.shards);
  if (isFounder) founding.founders = peers.length > 0 ? peers : [self];
  // A node with seeds must ask them before it offers itself as a founder.
  founding.isOffering = isFounder && join.length === 0;
  const reportWaiting = waitingLog(
    deps,
    founding.needsInit ? IS_EMPTY : "waiting for a cluster, or for all nodes of --peers",
  );
  let wereAllReady = false;
  for (;;) {
    const [greetings, seeds] = await Promise.all([
      Promise.all(others.map((peer) => greet(peer, digest, deps))),
      Promise.all(join.map((address) => greetSeed(address, deps))),
    ]);
    const answers = [...greetings.map(({ answer }) => answer), ...seeds];
    const members = answers.flatMap((answer) => (answer?.clusterId ? answer : []));
    const admitted = members.find(({ map }) => map.length > 0);
    if (admitted !== undefined) return foundersMap(admitted);
    if (members[0] !== undefined) {
      if (!autoJoin) throw notRecognized(members[0], self);
      founding.end();
      const addresses = [...others.map(({ grpcAddr }) => grpcAddr), ...join];
      return joinCluster(addresses, deps, { replace: true });
    }
    founding.isOffering = isFounder;
    const missing = greetings.flatMap((greeting) => toMissing(greeting, digest, founding.shards));
    if (hasLeft && isFirst) {
      missing.push({ nodeId: self.id, address: self.grpcAddr, problem: HAS_LEFT });
    }
    // A round waits for nodes that are starting, so a request in an early answer may have ended
    // before the last node was there. It counts only if all were ready before this round.
    const isRequested =
      founding.isRequested || (wereAllReady && greetings.some(({ answer }) => answer?.hasInit));
    if (isFirst && missing.length === 0 && (isRequested || founding.isAutomatic)) {
      return newMap(greetings, deps);
    }
    wereAllReady = missing.length === 0;
    founding.missing = missing;
    reportWaiting(missing);
    // Every initial member calls every other, so a large cluster pauses longer between rounds.
    await pause(deps, Math.max(1, Math.floor(others.length / GREETINGS_PER_PAUSE)));
  }
}

function newMap(others: readonly Greeting[], deps: MembershipDeps): ClusterMap {
  const founders = others.map(toFounder);
  const clusterId = randomHex(deps.random, CLUSTER_ID_DIGITS);
  const level = foundingLevel(others.flatMap(({ answer }) => answer ?? []));
  return genesisMap(clusterId, deps.shape, [deps.self, ...founders], level);
}

/** @throws NodeError `NODE_CLUSTER_REFUSED` if another node is at the peer's address */
async function greet(peer: StaticPeer, digest: string, deps: MembershipDeps): Promise<Greeting> {
  const { self, dialer } = deps;
  let answer: HelloResponse;
  try {
    const request = { nodeId: self.id, joinToken: self.joinToken, peersDigest: digest };
    answer = await dialer.hello(peer.grpcAddr, request, deps.signal);
  } catch (error) {
    if (!(error instanceof DialFailure)) throw error;
    return { peer, answer: undefined, problem: error.message };
  }
  if (answer.nodeId !== peer.id) {
    throw refused(
      `--peers says that node ${peer.id} is at ${peer.grpcAddr}, but node ${answer.nodeId} responds at that address`,
    );
  }
  const isRefusal = answer.clusterId !== "" && answer.map.length === 0;
  const { raftAddr } = answer.self ?? peer;
  if (isRefusal || (await dialer.reaches(raftAddr))) return { peer, answer, problem: "" };
  return { peer, answer: undefined, problem: raftUnreachable(peer.id, raftAddr) };
}

async function greetSeed(
  address: string,
  { self, dialer, signal }: MembershipDeps,
): Promise<HelloResponse | undefined> {
  try {
    return await dialer.hello(address, { nodeId: self.id, joinToken: self.joinToken }, signal);
  } catch (error) {
    if (error instanceof DialFailure) return undefined;
    throw error;
  }
}

function toMissing(
  { peer, answer, problem }: Greeting,
  digest: string,
  shards: Settings["shards"],
): MissingNode[] {
  const why = answer === undefined ? problem : disagreementOf(answer, digest, shards);
  return why === undefined ? [] : [{ nodeId: peer.id, address: peer.grpcAddr, problem: why }];
}

function disagreementOf(
  answer: HelloResponse,
  digest: string,
  shards: Settings["shards"],
): string | undefined {
  if (isTooOld(answer)) return "it runs a release before 0.9.0: start all with this release";
  if (answer.peersDigest === "") return "it is starting, or was started without this --peers list";
  if (answer.shards !== String(shards)) {
    return `it has --shards ${answer.shards}, and this node --shards ${shards}: give all the same`;
  }
  return answer.peersDigest === digest ? undefined : "it was started with a different --peers list";
}

function notRecognized({ nodeId, clusterId, self: member }: HelloResponse, self: Self): NodeError {
  const address = member?.grpcAddr ?? "";
  return refused(
    `node ${nodeId} at ${address} already belongs to cluster ${clusterId}, which does not recognize this ` +
      `data directory. If this is a new node, start it with --join ${address} instead of --peers. If ` +
      `node ${self.id} was part of that cluster and has lost its disk, it must not rejoin as the same member: remove it ` +
      `first (titan leave ${self.id} on another node), then start it with an empty --data-dir and --join`,
  );
}

/** Describes a peer that has answered and belongs to no cluster. */
function toFounder({ peer, answer }: Greeting): Self {
  return {
    id: peer.id,
    joinToken: answer?.joinToken ?? "",
    grpcAddr: peer.grpcAddr,
    raftAddr: peer.raftAddr,
    zone: answer?.self?.zone ?? "",
    weight: (answer?.self?.weightPercent ?? 100) / 100,
  };
}
