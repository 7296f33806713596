/** Plans the nodes of a local cluster. `dev.json` keeps the plan, so it is the same each time. */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddresses, posixCode, reasonOf } from "@titan/platform";
import { z } from "zod";
import { splitAddress } from "../../model/settings/host-port.js";
import { quote } from "../../model/settings/quote.js";
import { DEFAULT_GRPC_ADDR, flagOf, type Settings } from "../../model/settings/settings.js";
import { hostPort, peerSchema, type StaticPeer } from "../../model/settings/value-types.js";
import { ConfigError, type Environment } from "../config/sources.js";
import { freeAddressFor } from "./dev-ports.js";
import { loadNodeConfig, PER_NODE } from "./dev-settings.js";

type DevOptions = Readonly<ReturnType<typeof parseDevOptions>>;

const MAX_DEV_NODES = 9;
const DEFAULT_DATA_DIR = ".titan/cluster";
/** The optional listeners, of which each node needs its own. */
const LISTENERS = ["httpAddr", "consoleAddr", "apiAddr"] as const;

/** @throws ConfigError; settings for all nodes are not checked yet */
export function parseDevOptions(args: readonly string[]) {
  const own = new Map<string, string>();
  const forAll: string[] = [];
  for (let at = 0; at < args.length; at += 1) {
    const word = args[at] ?? "";
    const cut = word.indexOf("=");
    const flag = cut < 0 ? word : word.slice(0, cut);
    if (PER_NODE.some((name) => flagOf(name) === flag)) {
      throw new ConfigError(`${flag} cannot be set: titan-node dev chooses it for each node`);
    }
    if (flag === "--plan" || flag === "--console" || flag === "--api") {
      if (cut >= 0) throw new ConfigError(`${flag} takes no value`);
      own.set(flag, "");
    } else if (["--nodes", "--data-dir", "--grpc-addr", ...LISTENERS.map(flagOf)].includes(flag)) {
      const value = cut < 0 ? args[(at += 1)] : word.slice(cut + 1);
      if (value === undefined || value === "" || value.startsWith("--"))
        throw new ConfigError(`${flag} needs a value`);
      if (own.has(flag)) throw new ConfigError(`${flag} is given twice`);
      own.set(flag, value);
    } else forAll.push(word);
  }
  const nodes = own.get("--nodes");
  if (nodes !== undefined && !/^[1-9]$/.test(nodes)) {
    throw new ConfigError(`--nodes: "${nodes}": expected 1 to ${MAX_DEV_NODES}`);
  }
  return {
    /** The number of nodes. It defaults to the existing cluster's size, or three for a new one. */
    nodes: nodes === undefined ? undefined : Number(nodes),
    dataDir: own.get("--data-dir") ?? DEFAULT_DATA_DIR,
    /** The first node's gRPC address. If undefined, the saved or the default address is used. */
    grpcAddr: addressIn(own, "--grpc-addr"),
    /** The HTTP address of the first node. */
    httpAddr: addressIn(own, "--http-addr"),
    /** The console of the first node. */
    consoleAddr: addressIn(own, "--console-addr"),
    /** The HTTP API of the first node. */
    apiAddr: addressIn(own, "--api-addr"),
    /** Settings that all nodes get, as flags. */
    forAll,
    /** Whether to choose addresses for a listener, unless the settings have one. */
    wants: { consoleAddr: own.has("--console"), apiAddr: own.has("--api") },
    /** Only say how each node would be started. */
    isPlanOnly: own.has("--plan"),
  };
}

function addressIn(flags: ReadonlyMap<string, string>, flag: string): string | undefined {
  const value = flags.get(flag);
  const issue = hostPort().optional().safeParse(value).error?.issues[0];
  if (issue !== undefined) throw new ConfigError(`${flag}: ${quote(value)}: ${issue.message}`);
  return value;
}

export const DEV_HELP = `titan-node dev: run a local cluster in one terminal, with one process per node

Usage: titan-node dev [--nodes COUNT] [--data-dir DIR] [--grpc-addr HOST:PORT] [flags]

  --nodes COUNT
      Number of nodes, from 1 to ${MAX_DEV_NODES}. Raising it adds nodes to an existing
      cluster. [default: 3, or the size of the existing cluster]
  --data-dir DIR
      Parent of the nodes' data directories. [default: ${DEFAULT_DATA_DIR}]
  --grpc-addr HOST:PORT
      Client address of the first node. Its Raft port and the ports of the other
      nodes follow consecutively. Port 0 selects free ports. The addresses are
      saved in DIR. [default: 127.0.0.1:7420]
  --http-addr HOST:PORT
      Metrics address of the first node. The other nodes use the next ports.
  --console
      Serve the web console on free loopback ports from 7440, unless its address
      is set.
  --console-addr HOST:PORT
      Web console of the first node. The other nodes use the next ports.
  --api
      Serve the HTTP API on free loopback ports from 7460, unless its address is
      set.
  --api-addr HOST:PORT
      HTTP API of the first node. The other nodes use the next ports.
  --plan
      Print the arguments of each node as JSON, and exit.

All other flags are passed to every node; see titan-node --help. --log-format
defaults to pretty. A node that is killed is restarted after 5 seconds. SIGINT or
SIGTERM stops all nodes. Without a terminal, SIGHUP reloads their settings.
`;

export interface DevNode extends StaticPeer {
  readonly args: readonly string[];
}

const DEFAULT_NODES = 3;
/** With several shards, a program cannot rely on what holds only until a cluster's first split. */
const DEFAULT_SHARDS = "4";
const FILE = "dev.json";
/** A port for clients and one for nodes. */
const PORTS_PER_NODE = 2;
const MAX_PORT = 65_535;

const recordSchema = z.strictObject({
  version: z.literal(1),
  /** The ports were selected automatically. */
  isAnyPort: z.boolean(),
  /** This many of the first nodes bootstrapped the cluster, and the others joined it. */
  founders: z.int().min(1),
  nodes: z.array(peerSchema).min(1),
});
type DevRecord = z.infer<typeof recordSchema>;

export interface DevPlan {
  readonly nodes: readonly (DevNode & { readonly settings: Settings })[];
  /** Saves the addresses for later runs. @throws ConfigError */
  save(): void;
  /**
   * Forgets the ports that this plan has selected, as another program can take one before its node
   * listens. The next plan selects others.
   * @returns false if the ports were given, or their nodes have become members
   */
  abandonNewPorts(): boolean;
}

/**
 * Validates the settings of all nodes, so that a mistake is reported once. Writes nothing.
 * @throws ConfigError, also when the options contradict the existing cluster
 */
export async function planDevCluster(
  options: DevOptions,
  environment: Environment,
): Promise<DevPlan> {
  const found = readRecord(options.dataDir);
  const record = await extend(found, options);
  const nodes = nodesOf(record, options).map((node, at) => {
    const args = [...node.args];
    const { settings, sources } = loadNodeConfig(args, environment);
    const isFounding = at < record.founders && !isMember(options.dataDir, node.id);
    if (isFounding && !sources.has("shards")) args.push("--shards", DEFAULT_SHARDS);
    if (!sources.has("logFormat")) args.push("--log-format", "pretty");
    for (const name of LISTENERS) {
      const first = options[name] ?? settings[name];
      if (first === undefined) continue;
      const { host, port } = splitAddress(first);
      args.push(flagOf(name), `${host}:${port === 0 ? 0 : port + at}`);
    }
    for (const name of ["advertiseGrpcAddr", "advertiseRaftAddr"] as const) {
      if (at === 0 || splitAddress(settings[name] ?? ":0").port === 0) continue;
      throw new ConfigError(`${sources.get(name)?.source} would give all nodes the same address`);
    }
    return { ...node, args, settings: loadNodeConfig(args, environment).settings };
  });
  const planned = nodes.flatMap(({ grpcAddr, raftAddr, settings }) => [
    grpcAddr,
    raftAddr,
    ...LISTENERS.flatMap((name) => settings[name] ?? []),
  ]);
  for (const name of ["consoleAddr", "apiAddr"] as const) {
    if (!options.wants[name] || nodes[0]?.settings[name] !== undefined) continue;
    for (const node of nodes) {
      const address = await freeAddressFor(name, planned);
      planned.push(address);
      node.args.push(flagOf(name), address);
      node.settings = { ...node.settings, [name]: address };
    }
  }
  return {
    nodes,
    save: () => (record === found ? undefined : writeRecord(options.dataDir, record)),
    abandonNewPorts: () => abandonNewPorts(options.dataDir, found, record),
  };
}

function abandonNewPorts(
  dataDir: string,
  found: DevRecord | undefined,
  record: DevRecord,
): boolean {
  const added = record.nodes.slice(found?.nodes.length ?? 0);
  if (!record.isAnyPort || added.every(({ id }) => isMember(dataDir, id))) return false;
  if (found === undefined) rmSync(join(dataDir, FILE), { force: true });
  else writeRecord(dataDir, found);
  return true;
}

function isMember(dataDir: string, id: string): boolean {
  return existsSync(join(dataDir, id, "cluster-map.json"));
}

function nodesOf(record: DevRecord, { dataDir, forAll }: DevOptions): DevNode[] {
  const founders = record.nodes.slice(0, record.founders);
  const peers = founders.map((node) => `${node.id}@${node.grpcAddr}@${node.raftAddr}`).join(",");
  const seeds = founders.map(({ grpcAddr }) => grpcAddr).join(",");
  // Without --join, a sole founder would create a second cluster after losing its directory.
  const joined = record.nodes.slice(1).filter(({ id }) => isMember(dataDir, id));
  const rejoin = ["--join", joined.map(({ grpcAddr }) => grpcAddr).join(",")];
  const alone = joined.length > 0 ? rejoin : [];
  return record.nodes.map((node, at) => {
    const isAlone = founders.length === 1 && at === 0;
    const entry = at < founders.length ? ["--peers", peers] : ["--join", seeds];
    return {
      ...node,
      args: [
        "--node-id",
        node.id,
        "--data-dir",
        join(dataDir, node.id),
        "--grpc-addr",
        node.grpcAddr,
        "--raft-addr",
        node.raftAddr,
        ...(isAlone ? alone : entry),
        ...forAll,
      ],
    };
  });
}

async function extend(
  found: DevRecord | undefined,
  { nodes, dataDir, grpcAddr }: DevOptions,
): Promise<DevRecord> {
  const known = found?.nodes ?? [];
  const wanted = nodes ?? (known.length > 0 ? known.length : DEFAULT_NODES);
  if (wanted < known.length) {
    throw new ConfigError(
      `the cluster in ${dataDir} has ${known.length} nodes: remove nodes with titan leave, or use another ` +
        "--data-dir for a smaller one",
    );
  }
  const first = known[0]?.grpcAddr ?? grpcAddr ?? DEFAULT_GRPC_ADDR;
  const isAnyPort = found?.isAnyPort ?? splitAddress(first).port === 0;
  if (found !== undefined && grpcAddr !== undefined && grpcAddr !== first) {
    const isAny = isAnyPort && splitAddress(grpcAddr).port === 0;
    if (!isAny) {
      throw new ConfigError(
        `the cluster in ${dataDir} listens on ${first}: use another --data-dir for a cluster on ${grpcAddr}`,
      );
    }
  }
  if (found !== undefined && wanted === known.length) return found;
  const { host, port } = splitAddress(first);
  const more = wanted - known.length;
  const addresses = isAnyPort
    ? await reservedAddresses(host, more * PORTS_PER_NODE, known)
    : addressesFrom(host, port + known.length * PORTS_PER_NODE, more * PORTS_PER_NODE);
  const added = Array.from({ length: more }, (_, at) => ({
    id: `n${known.length + at + 1}`,
    grpcAddr: addresses[at * PORTS_PER_NODE] ?? "",
    raftAddr: addresses[at * PORTS_PER_NODE + 1] ?? "",
  }));
  const founders = found?.founders ?? wanted;
  return { version: 1, isAnyPort, founders, nodes: [...known, ...added] };
}

/**
 * The ports must stay free until the nodes listen, and across their restarts. So they come from a
 * block that this process holds, outside the range that the system assigns to other sockets.
 */
async function reservedAddresses(
  host: string,
  count: number,
  known: DevRecord["nodes"],
): Promise<readonly string[]> {
  const used = known.flatMap(({ grpcAddr, raftAddr }) => [grpcAddr, raftAddr]);
  return (await freeAddresses(count + used.length))
    .map((address) => `${host}:${splitAddress(address).port}`)
    .filter((address) => !used.includes(address));
}

function addressesFrom(host: string, port: number, count: number): readonly string[] {
  if (port + count - 1 > MAX_PORT) {
    throw new ConfigError(
      `--grpc-addr: the nodes need ports up to ${port + count - 1}, but the maximum is ${MAX_PORT}`,
    );
  }
  return Array.from({ length: count }, (_, at) => `${host}:${port + at}`);
}

function readRecord(dataDir: string): DevRecord | undefined {
  const path = join(dataDir, FILE);
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if (posixCode(error) === "ENOENT") return undefined;
    throw new ConfigError(`${path} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
  try {
    return recordSchema.parse(JSON.parse(text));
  } catch (error) {
    throw new ConfigError(
      `${path} is damaged or was not written by titan-node dev: use another --data-dir`,
      {
        cause: error,
      },
    );
  }
}

function writeRecord(dataDir: string, record: DevRecord): void {
  try {
    mkdirSync(dataDir, { recursive: true });
    const path = join(dataDir, FILE);
    writeFileSync(`${path}.new`, `${JSON.stringify(record, undefined, 2)}\n`);
    renameSync(`${path}.new`, path);
  } catch (error) {
    const why = reasonOf(error);
    throw new ConfigError(`--data-dir ${dataDir} cannot be written: ${why}`, { cause: error });
  }
}
