/** The Hello and Join calls over gRPC, for nodes that have no Raft connection to each other. */

import { createHash } from "node:crypto";
import { connect, isIP } from "node:net";
import { connectivityState, experimental } from "@grpc/grpc-js";
import { reasonOf, unlessAborted } from "@titan/platform";
import { closeChannel, endHandshakesOnClose } from "@titan/platform/grpc-channel";
import { grpcTarget } from "@titan/platform/grpc-target";
import { hostLookups, socketLookup } from "@titan/platform/host-lookups";
import { connectionProblem } from "@titan/platform/tls";
import {
  ClusterServiceDefinition,
  type DeepPartial,
  type HelloRequest,
  type HelloResponse,
  type JoinRequest,
  type JoinResponse,
  type NodeState,
} from "@titan/proto";
import {
  type Channel,
  ChannelCredentials,
  ClientError,
  createChannel,
  createClient,
  Status,
  waitForChannelReady,
} from "nice-grpc";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { FEATURE_LEVEL, requiredLevel } from "../../model/map/feature-level.js";
import type { Self } from "../../model/map/genesis.js";
import { encodeMap } from "../../model/map/map-schema.js";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import type { StaticPeer } from "../../model/settings/value-types.js";
import { endOf } from "../../model/waiting.js";
import { explainDial, type NodeTls } from "../../security/tls/node-tls.js";
import type { Founding } from "./founding.js";

/** A node was unreachable, or rejected the request. */
export class DialFailure extends Error {
  override readonly name: string = "DialFailure";
  /** Whether asking again is useless until an operator changes something. */
  readonly isFinal: boolean;

  constructor(message: string, isFinal: boolean, options?: ErrorOptions) {
    super(message, options);
    this.isFinal = isFinal;
  }

  get isIdInUse(): boolean {
    return this.cause instanceof ClientError && this.cause.code === Status.ALREADY_EXISTS;
  }
}

/** Calls other nodes by address. Aborting a call's `signal` ends the wait for its answer. */
export interface ClusterDialer {
  /** @throws DialFailure */
  hello(
    address: string,
    request: DeepPartial<HelloRequest>,
    signal?: AbortSignal,
  ): Promise<HelloResponse>;
  /** @throws DialFailure */
  join(
    address: string,
    request: DeepPartial<JoinRequest>,
    signal?: AbortSignal,
  ): Promise<JoinResponse>;
  /** Whether a Raft address accepts connections. It sends nothing. */
  reaches(address: string): Promise<boolean>;
  /**
   * Resolves the host in advance. Later calls reuse the result, so a slow DNS lookup does not use
   * up their deadline.
   */
  resolve?(address: string): Promise<unknown>;
}

/** The message about a node whose Raft address accepts no connections. */
export function raftUnreachable(id: string, raftAddr: string): string {
  const problem = hostLookups().problemOf(hostOf(raftAddr));
  const detail = problem === undefined ? "" : ` (${problem})`;
  return (
    `node ${id} advertises the Raft address ${raftAddr}, which is unreachable${detail}: open that port, ` +
    "or correct its --raft-addr or --advertise-raft-addr"
  );
}

const CONNECT_MS = 1_500;
const TIMEOUT_MS = 5_000;
const FINAL: ReadonlySet<Status> = new Set([
  Status.ALREADY_EXISTS,
  Status.FAILED_PRECONDITION,
  Status.INVALID_ARGUMENT,
  Status.PERMISSION_DENIED,
  Status.UNIMPLEMENTED,
]);

/** Creates a dialer that opens a new connection for each call, because the calls are rare. */
export function createDialer(tls: NodeTls | undefined): ClusterDialer {
  return {
    hello: async (address, request, stopping) =>
      call(await resolveChannel(address, tls, stopping), stopping, (client, signal) =>
        client.hello(request, { signal }),
      ),
    join: async (address, request, stopping) =>
      call(await resolveChannel(address, tls, stopping), stopping, (client, signal) =>
        client.join(request, { signal }),
      ),
    reaches: (address) => reaches(address, CONNECT_MS),
    resolve: (address) => hostLookups().resolve(hostOf(address)),
  };
}

/** @throws DialFailure */
async function resolveChannel(
  address: string,
  tls: NodeTls | undefined,
  stopping: AbortSignal | undefined,
): Promise<Channel> {
  const host = hostOf(address);
  if (isIP(host) !== 0) return openNodeChannel(address, tls);
  const lookup = hostLookups().resolve(host);
  const waiting = stopping === undefined ? lookup : unlessAborted(lookup, stopping);
  const ips = await waiting.catch((cause: unknown) => {
    throw new DialFailure(reasonOf(cause), false, { cause });
  });
  return openNodeChannel(address, tls, ips);
}

/** @param timeoutMs begins when the host has been resolved */
export async function reaches(address: string, timeoutMs: number): Promise<boolean> {
  const { port } = splitAddress(address);
  const host = hostOf(address);
  const ips = await hostLookups()
    .resolve(host)
    .catch(() => undefined);
  if (ips === undefined) return false;
  const socket = connect({ host, port, lookup: socketLookup(async () => ips), timeout: timeoutMs });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    socket.on("error", () => resolve(false));
    socket.on("timeout", () => resolve(false));
  }).finally(() => socket.destroy());
}

type Client = ReturnType<typeof createClient<typeof ClusterServiceDefinition>>;

/**
 * Finds out why a channel failed to connect. gRPC reveals that only in the error of a call, so this
 * makes one.
 */
async function handshakeProblem(channel: Channel): Promise<string | undefined> {
  if (channel.getConnectivityState(false) !== connectivityState.TRANSIENT_FAILURE) return undefined;
  const client = createClient(ClusterServiceDefinition, channel);
  const signal = AbortSignal.timeout(CONNECT_MS);
  const error = await client.hello({}, { signal }).catch((failure: unknown) => failure);
  return error instanceof ClientError ? explainDial(connectionProblem(error.details)) : undefined;
}

async function call<Response>(
  channel: Channel,
  stopping: AbortSignal | undefined,
  ask: (client: Client, signal: AbortSignal) => Promise<Response>,
): Promise<Response> {
  const end = endOf(stopping);
  let timer: NodeJS.Timeout | undefined;
  try {
    const deadline = new Date(Date.now() + CONNECT_MS);
    await waitForChannelReady(channel, deadline);
    const client = createClient(ClusterServiceDefinition, channel);
    timer = setTimeout(() => end.abort(), TIMEOUT_MS);
    return await ask(client, end.signal);
  } catch (error) {
    if (error instanceof ClientError) {
      throw new DialFailure(error.details, FINAL.has(error.code), { cause: error });
    }
    const problem = (await handshakeProblem(channel)) ?? "it does not respond";
    throw new DialFailure(problem, false, { cause: error });
  } finally {
    clearTimeout(timer);
    end.abort();
    closeChannel(channel);
  }
}

const CHANNEL_OPTIONS = {
  // Channelz would keep statistics for each call and message, which nobody reads.
  "grpc.enable_channelz": 0,
  // Nodes are on an internal network, for which the proxy in http_proxy is not meant.
  "grpc.enable_http_proxy": 0,
  // `closeChannel` stops the subchannels, so no other channel may share them.
  "grpc.use_local_subchannel_pool": 1,
} as const;

/** Opens a channel, which the caller closes with `closeChannel`. */
export function openNodeChannel(
  address: string,
  tls: NodeTls | undefined,
  ips?: readonly string[],
): Channel {
  const target = grpcTarget(experimental, address, ips);
  const dial = tls?.dialOptions(hostOf(address));
  if (dial === undefined) return createChannel(target, undefined, CHANNEL_OPTIONS);
  const { secureContext, servername, ...verify } = dial;
  const credentials = ChannelCredentials.createFromSecureContext(secureContext, verify);
  return createChannel(target, endHandshakesOnClose(credentials), {
    ...CHANNEL_OPTIONS,
    "grpc.ssl_target_name_override": servername,
  });
}

const STATE_UNSPECIFIED: NodeState = 0;

/** Identifies a list of peers, in whatever order they are given, and whether `--shards` is `auto`. */
export function digestOfPeers(peers: readonly StaticPeer[], shards: Founding["shards"]): string {
  if (peers.length === 0) return "";
  const lines = peers.map(({ id, grpcAddr, raftAddr }) => `${id} ${grpcAddr} ${raftAddr}\n`);
  const text = lines.sort().join("") + (shards === "auto" ? shards : "");
  return createHash("sha256").update(text).digest("hex");
}

/** @param clusterId the cluster that this node belongs to; "" for none */
export function joinRequest(self: Self, clusterId: string) {
  const { joinToken } = self;
  return { joinToken, node: toClusterNode(self), clusterId, featureLevel: FEATURE_LEVEL };
}

/** Converts `self` to its wire form. The cluster assigns the number and the state. */
export function toClusterNode({ id, grpcAddr, raftAddr, zone, weight }: Self) {
  return {
    number: 0,
    nodeId: id,
    grpcAddr,
    raftAddr,
    zone,
    state: STATE_UNSPECIFIED,
    weightPercent: Math.round(weight * 100),
  };
}

/**
 * Builds the response to Hello. The join token grants access to the cluster map, so a node reveals
 * its own only while it is ready to create a cluster.
 */
export function answerHello(
  { nodeId, joinToken }: HelloRequest,
  self: Self,
  founding: Pick<Founding, "founders" | "isOffering" | "isRequested" | "shards">,
  map: ClusterMap | undefined,
  isForked = false,
): HelloResponse {
  const founders = founding.isOffering && founding.founders.length > 1 ? founding.founders : [];
  // A node that has left counts as known, so that it learns this from the map.
  const isKnown =
    joinToken !== "" &&
    map?.nodes.some((node) => node.id === nodeId && node.joinToken === joinToken);
  return {
    nodeId: self.id,
    joinToken: map === undefined && founders.length > 0 ? self.joinToken : "",
    peersDigest: digestOfPeers(founders, founding.shards),
    clusterId: map?.clusterId ?? "",
    map: map !== undefined && isKnown === true && !isForked ? encodeMap(map) : new Uint8Array(0),
    self: toClusterNode(self),
    featureLevel: FEATURE_LEVEL,
    requiredLevel: requiredLevel(map ?? {}),
    ...(founders.length > 0 && { shards: String(founding.shards) }),
    ...(founding.isRequested && { hasInit: true }),
  };
}
