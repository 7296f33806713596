/**
 * Every setting of the server, once. Its flag, variable and key in the config file follow from its
 * name: `grpcAddr` is `--grpc-addr`, `TITAN_GRPC_ADDR` and `"grpcAddr"`.
 */

import { z } from "zod";
import { MAX_KEY_BYTES } from "../kv/limits.js";
import { COMPONENTS, LOG_LEVELS } from "../logger.js";
import { TIMING_SETTINGS, timingConflict } from "./timing-settings.js";
import { TLS_SETTINGS, tlsConflict } from "./tls-settings.js";
import {
  addressList,
  byteSize,
  choice,
  componentLevels,
  duration,
  helpOfSchema,
  hostPort,
  MiB,
  nodeId,
  number,
  path,
  peerList,
  type SettingHelp,
  setting,
  wholeNumber,
  yesOrNo,
  zoneName,
} from "./value-types.js";

/** Only this machine reaches it, which suits a node alone. */
export const DEFAULT_GRPC_ADDR = "127.0.0.1:7420";

const SERVING_SETTINGS = {
  grpcAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    `Where clients connect. With --peers or --join the default is the address by which this machine reaches the others. Port 0 lets the system choose. [default: ${DEFAULT_GRPC_ADDR}]`,
  ),
  raftAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where other nodes connect. [default: the host of --grpc-addr, and the port after its port]",
  ),
  advertiseGrpcAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where clients and joining nodes reach this node, if that is not --grpc-addr: behind a NAT, in a container, or when it listens on all addresses. [default: --grpc-addr, with this machine's name for a host like 0.0.0.0]",
  ),
  advertiseRaftAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where other nodes reach this node. [default: --raft-addr, with this machine's name for a host like 0.0.0.0]",
  ),
  shutdownTimeout: setting(
    duration(0, 3_600_000).default(5_000),
    "TIME",
    "How long after the signal a stop cuts off the calls that are still under way. Closing comes after that, and containers are killed 10 s after the signal unless told otherwise.",
  ),
};

const CLUSTER_SETTINGS = {
  nodeId: setting(
    nodeId().optional(),
    "ID",
    "Name of this node for the life of its data. Chosen at the first start when not given.",
  ),
  bootstrap: setting(
    yesOrNo().default(false),
    "",
    "Found a cluster of this node alone if --data-dir is empty. It is what happens without --peers and --join, too: the flag says that it is meant.",
  ),
  peers: setting(
    peerList().default([]),
    "ID@GRPC@RAFT,...",
    "Found a cluster of these nodes, this one among them, once all of them run with the same list and an empty --data-dir: node id, gRPC address, Raft address. The flag may be repeated. ID|GRPC|RAFT is understood too, but has to be quoted in a shell.",
  ),
  join: setting(
    addressList().default([]),
    "GRPC,...",
    "Join the cluster of the node at any of these gRPC addresses, if --data-dir is empty; asked again until it is admitted.",
  ),
  zone: setting(
    zoneName().default(""),
    "NAME",
    "What this node fails together with, such as a rack: replicas are spread over zones.",
  ),
  weight: setting(
    number(0.01, 1000).default(1),
    "NUMBER",
    "This node's share of the data, compared with the others'.",
  ),
  shards: setting(
    wholeNumber(1, 1024).default(16),
    "COUNT",
    "Shards that a new cluster is cut into, for good.",
  ),
  replicationFactor: setting(
    wholeNumber(1, 9).default(3),
    "COUNT",
    "Replicas of each shard in a new cluster, if there are as many nodes.",
  ),
  virtualNodes: setting(
    wholeNumber(1, 10_000).default(150),
    "COUNT",
    "Points on the hash ring per unit of weight in a new cluster.",
  ),
  replaceAfter: setting(
    duration(0, 7 * 24 * 3_600_000).default(1_800_000),
    "TIME",
    "Replicas of a node that is gone for so long are made anew on others. 0s: never.",
  ),
  auditInterval: setting(
    duration(0, 7 * 24 * 3_600_000).default(60_000),
    "TIME",
    "A node compares the replicas of one of the shards that it leads so often, one after the other. 0s: never.",
  ),
  ...TIMING_SETTINGS,
  leaderLease: setting(
    yesOrNo().default(false),
    "",
    "Leaders serve reads without asking a majority each time. Rests on clocks that run at about the same speed; the same on all nodes.",
  ),
};

const STORAGE_SETTINGS = {
  dataDir: setting(
    path().default("./data"),
    "DIR",
    "Where the data is kept. Made when missing; used by one process at a time.",
  ),
  sync: setting(
    choice("always", "interval", "never").default("always"),
    "WHEN",
    "When a write is durable on a node: always = on stable storage before it counts; interval = synced every --sync-interval; never = by the operating system. With the last two a power cut can lose writes that were answered.",
  ),
  syncInterval: setting(
    duration(1, 60_000).default(100),
    "TIME",
    "Time between syncs with --sync interval.",
  ),
  minFreeBytes: setting(
    byteSize(1, 1024 ** 4).default(256 * MiB),
    "SIZE",
    "With less free on the disk the node leads nothing and refuses writes, but for those that free space; so there is room left to mend things.",
  ),
  encryptionKeyFile: setting(
    path().optional(),
    "FILE",
    "Encrypts keys and values on disk. One key per line (openssl rand -hex 32), the same on all nodes. The first one encrypts, and existing data is rewritten with it at the start; the others only decrypt.",
  ),
  compression: setting(
    choice("none", "deflate", "brotli").default("none"),
    "CODEC",
    "Compresses the values that are stored from now on: none, deflate or brotli.",
  ),
  cacheBytes: setting(
    byteSize(0, 4096 * MiB).optional(),
    "SIZE",
    "Memory for recently read values, for all shards of the node together. 0: no cache. [default: a sixteenth of the machine's or container's memory, at most 1GiB]",
  ),
  dataFileBytes: setting(
    byteSize(MiB, 4096 * MiB).default(64 * MiB),
    "SIZE",
    "Size at which a shard starts a new data file.",
  ),
  maxOpenFiles: setting(
    wholeNumber(2, 100_000).default(32),
    "COUNT",
    "Data files that each shard keeps open.",
  ),
  mergeDeadFraction: setting(
    number(0.05, 1).default(0.5),
    "NUMBER",
    "A data file is merged once this share of it is overwritten or deleted. Less saves disk space and costs more writing.",
  ),
  mergeDeadBytes: setting(
    byteSize(MiB, 4096 * MiB).default(128 * MiB),
    "SIZE",
    "A data file with this many dead bytes is merged, whatever their share.",
  ),
  mergeBytesPerSecond: setting(
    byteSize(MiB, 1024 ** 4).default(64 * MiB),
    "SIZE",
    "How fast each shard's merges read, unless dead data piles up.",
  ),
};

/** Access control. Users and roles are not settings: they are kept in the cluster map. */
const ACCESS_SETTINGS = {
  rootTokenFile: setting(
    path().optional(),
    "FILE",
    "File with a token that may do everything on this node. Switches access control on, unless " +
      "its mode was set before.",
  ),
  joinTokenFile: setting(
    path().optional(),
    "FILE",
    "File with an administrator's token, to join a cluster that has access control but no TLS. " +
      "Without it the root token is used.",
  ),
  accessMaxStaleness: setting(
    duration(1_000, 86_400_000).default(10_000),
    "TIME",
    "How long a node that is cut off from the majority trusts the users and roles that it knows.",
  ),
};

/** A store cannot have more scans open at once. */
const MAX_OPEN_VIEWS = 4096;

const LIMIT_SETTINGS = {
  maxKeyBytes: setting(byteSize(1, MAX_KEY_BYTES).default(MAX_KEY_BYTES), "SIZE", "Largest key."),
  maxValueBytes: setting(byteSize(1, 64 * MiB).default(MiB), "SIZE", "Largest value."),
  maxBatchBytes: setting(
    byteSize(1, 64 * MiB).default(2 * MiB),
    "SIZE",
    "Largest batch or transaction, keys and values together.",
  ),
  maxBatchOperations: setting(
    wholeNumber(1, 100_000).default(10_000),
    "COUNT",
    "Most operations and comparisons in a batch or transaction.",
  ),
  maxResponseBytes: setting(
    byteSize(1024, 256 * MiB).default(4 * MiB),
    "SIZE",
    "Most bytes that the gets of one transaction may return.",
  ),
  maxConcurrentRequests: setting(
    wholeNumber(1, 1_000_000).default(4096),
    "COUNT",
    "Most requests under way at once; more are refused with OVERLOADED. Clients with less than an equal share may use another quarter.",
  ),
  maxConcurrentScans: setting(
    wholeNumber(1, MAX_OPEN_VIEWS).default(64),
    "COUNT",
    "Most scans under way at once.",
  ),
  maxRequestBytes: setting(
    byteSize(1, 4096 * MiB).default(256 * MiB),
    "SIZE",
    "Most bytes of keys and values of all writes under way at once.",
  ),
  maxClientRequests: setting(
    wholeNumber(0, 1_000_000).default(0),
    "COUNT",
    "Most requests that one client has under way on this node. A client is a user or, without access control, a connection. 0: no limit.",
  ),
  maxClientWatches: setting(
    wholeNumber(0, 1_000_000).default(0),
    "COUNT",
    "Most watches of one client on this node. 0: no limit.",
  ),
  maxClientRate: setting(
    wholeNumber(0, 100_000_000).default(0),
    "COUNT",
    "Most calls per second of one client on this node. 0: no limit.",
  ),
  maxKeyMemory: setting(
    byteSize(MiB, 1024 ** 4).optional(),
    "SIZE",
    "Memory that keys may take; values are on disk. With more, writes that add keys are refused with INDEX_FULL. [default: half of the machine's memory, or of the container's]",
  ),
  maxStreamsPerConnection: setting(
    wholeNumber(1, 100_000).default(2048),
    "COUNT",
    "Most calls under way on one connection; a client's further calls wait in the client.",
  ),
  scanPageBytes: setting(
    byteSize(1, 64 * MiB).default(64 * 1024),
    "SIZE",
    "A page of a scan ends when it has so many bytes.",
  ),
  scanPageKeys: setting(
    wholeNumber(1, 100_000).default(1000),
    "COUNT",
    "A page of a scan ends after so many keys.",
  ),
  requestTimeout: setting(
    duration(1, 3_600_000).default(10_000),
    "TIME",
    "Longest time for a request, also where the client's deadline is later.",
  ),
};

const MONITORING_SETTINGS = {
  httpAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where to serve /metrics, /livez and /readyz. Without it there is no HTTP port.",
  ),
  slowCallThreshold: setting(
    duration(0, 3_600_000).optional(),
    "TIME",
    "Log calls that take this long, with where their time went; 0ms turns that off. " +
      "Unless given, it is 500ms with --http-addr and off without.",
  ),
  tracing: setting(
    yesOrNo().default(false),
    "",
    "Record spans with the OpenTelemetry SDK that the process has loaded; see docs/monitoring.md.",
  ),
  logLevel: setting(
    choice(...LOG_LEVELS).default("info"),
    "LEVEL",
    "debug, info, warn, error or silent.",
  ),
  logLevels: setting(
    componentLevels().optional(),
    "NAME=LEVEL,...",
    `Levels of single components: ${COMPONENTS.join(", ")}.`,
  ),
  logFormat: setting(
    choice("json", "pretty").default("json"),
    "FORMAT",
    "json = one object per line; pretty = for reading in a terminal.",
  ),
};

/** The settings under each heading of the help. */
export const SETTING_GROUPS = {
  Serving: SERVING_SETTINGS,
  Cluster: CLUSTER_SETTINGS,
  TLS: TLS_SETTINGS,
  Storage: STORAGE_SETTINGS,
  "Access control": ACCESS_SETTINGS,
  Limits: LIMIT_SETTINGS,
  Monitoring: MONITORING_SETTINGS,
};

/** Checks and completes settings; unknown names are refused. */
export const settingsSchema = z.strictObject({
  ...SERVING_SETTINGS,
  ...CLUSTER_SETTINGS,
  ...TLS_SETTINGS,
  ...STORAGE_SETTINGS,
  ...ACCESS_SETTINGS,
  ...LIMIT_SETTINGS,
  ...MONITORING_SETTINGS,
});

/** Checked settings. Sizes in bytes, durations in milliseconds. */
export type Settings = z.output<typeof settingsSchema>;

/** Settings once it is decided where the node listens. */
export type PlacedSettings = Settings & { readonly grpcAddr: string };

export type SettingName = keyof Settings;

/** All names, in the order of the help. */
export const SETTING_NAMES = Object.keys(settingsSchema.shape) as readonly SettingName[];

export function helpOf(name: SettingName): SettingHelp {
  return helpOfSchema(settingsSchema.shape[name]);
}

/** `grpcAddr` → `--grpc-addr`. */
export function flagOf(name: SettingName): string {
  return `--${hyphenated(name)}`;
}

/** `grpcAddr` → `TITAN_GRPC_ADDR`. */
export function variableOf(name: SettingName): string {
  return `TITAN_${hyphenated(name).replaceAll("-", "_").toUpperCase()}`;
}

function hyphenated(name: SettingName): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Says which settings are valid by themselves but not together. */
export function settingsConflict(settings: Settings): string | undefined {
  const { maxValueBytes, maxKeyBytes, maxBatchBytes, bootstrap, peers, join, nodeId } = settings;
  if (maxBatchBytes < maxValueBytes + maxKeyBytes) {
    return (
      `maxBatchBytes (${maxBatchBytes}) is less than maxKeyBytes + maxValueBytes ` +
      `(${maxKeyBytes + maxValueBytes}): a batch could not hold what a put can. ` +
      `Raise ${flagOf("maxBatchBytes")}, or lower ${flagOf("maxValueBytes")}`
    );
  }
  const tlsProblem = tlsConflict(settings);
  if (tlsProblem !== undefined) return tlsProblem;
  const timing = timingConflict(settings);
  if (timing !== undefined) return timing;
  if (join.length > 0 && bootstrap) return conflict("join", "bootstrap");
  if (join.length > 0 && peers.length > 0) return conflict("join", "peers");
  if (peers.length > 0) {
    if (nodeId === undefined) {
      return `${flagOf("peers")} needs ${flagOf("nodeId")}, to say which of them this node is`;
    }
    if (!peers.some(({ id }) => id === nodeId)) {
      const ids = peers.map(({ id }) => id).join(", ");
      return `${flagOf("peers")} names ${ids}, and not this node: ${flagOf("nodeId")} ${nodeId}`;
    }
  }
  return undefined;
}

function conflict(one: SettingName, other: SettingName): string {
  return `${flagOf(one)} and ${flagOf(other)} exclude each other: a node joins a cluster or founds one`;
}

type SizeSettings = Pick<Settings, "maxBatchBytes" | "maxBatchOperations">;

/** A request up to this many times too large is still read, so that its refusal can say why. */
const READ_TO_REFUSE = 2;
/** Bytes of a batch beside its keys and values: per operation, and once. */
const OPERATION_OVERHEAD_BYTES = 32;
const MESSAGE_OVERHEAD_BYTES = 65_536;
/** A frame of the SDK's pipeline must fit, however small the limits on requests are. */
const LEAST_MESSAGE_BYTES = 1024 * 1024;

/** Largest request that is read. */
export function maxMessageBytes(settings: SizeSettings): number {
  const batchBytes = READ_TO_REFUSE * settings.maxBatchBytes + overheadOf(settings);
  return Math.max(LEAST_MESSAGE_BYTES, batchBytes);
}

/** Largest command of a shard. */
export function maxEntryBytes(settings: SizeSettings): number {
  return settings.maxBatchBytes + overheadOf(settings);
}

function overheadOf({ maxBatchOperations }: SizeSettings): number {
  return maxBatchOperations * OPERATION_OVERHEAD_BYTES + MESSAGE_OVERHEAD_BYTES;
}
