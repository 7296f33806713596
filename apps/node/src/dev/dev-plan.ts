/** Plans the nodes of a local cluster. `dev.json` keeps the plan, so it is the same each time. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "@titan/platform";
import { z } from "zod";
import { addressesFreeNow } from "../cluster/join/reserved-port.js";
import { splitAddress } from "../config/addresses.js";
import { ConfigError } from "../config/load-config.js";
import { DEFAULT_GRPC_ADDR, flagOf, type SettingName } from "../config/settings.js";

interface DevOptions {
  /** Undefined means as many as there are, or three for a new cluster. */
  readonly nodes: number | undefined;
  readonly dataDir: string;
  /** Where the first node listens. Undefined means where it did, or the default. */
  readonly grpcAddr: string | undefined;
  /** Settings that all nodes get, as flags. */
  readonly forAll: readonly string[];
  /** Only say how each node would be started. */
  readonly isPlanOnly: boolean;
}

const MAX_DEV_NODES = 9;
const DEFAULT_DATA_DIR = ".titan/cluster";
/** What differs from node to node, and is chosen here. */
const CHOSEN_HERE: readonly SettingName[] = [
  "nodeId",
  "peers",
  "join",
  "bootstrap",
  "raftAddr",
  "advertiseGrpcAddr",
  "advertiseRaftAddr",
];

/** @throws ConfigError; settings for all nodes are not checked yet */
export function parseDevOptions(args: readonly string[]): DevOptions {
  const own = new Map<string, string>();
  const forAll: string[] = [];
  let isPlanOnly = false;
  for (let at = 0; at < args.length; at += 1) {
    const word = args[at] ?? "";
    const cut = word.indexOf("=");
    const flag = cut < 0 ? word : word.slice(0, cut);
    if (CHOSEN_HERE.some((name) => flagOf(name) === flag)) {
      throw new ConfigError(`${flag} differs from node to node: titan-node dev chooses it`);
    }
    if (flag === "--plan") isPlanOnly = true;
    else if (["--nodes", "--data-dir", "--grpc-addr"].includes(flag)) {
      const value = cut < 0 ? args[(at += 1)] : word.slice(cut + 1);
      if (value === undefined || value.startsWith("--"))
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
    nodes: nodes === undefined ? undefined : Number(nodes),
    dataDir: own.get("--data-dir") ?? DEFAULT_DATA_DIR,
    grpcAddr: own.get("--grpc-addr"),
    forAll,
    isPlanOnly,
  };
}

export const DEV_HELP = `titan-node dev: a cluster on this machine, its nodes as processes in one terminal

Usage: titan-node dev [--nodes COUNT] [--data-dir DIR] [--grpc-addr HOST:PORT] [flags]

  --nodes COUNT
      1 to ${MAX_DEV_NODES}; 3 for a new cluster. With more than there are, the new ones join.
  --data-dir DIR
      Where the nodes keep their data. [default: ${DEFAULT_DATA_DIR}]
  --grpc-addr HOST:PORT
      Where clients reach the first node; its Raft port is the next one, and the other nodes follow. Port 0
      lets the system choose all of them. Kept in DIR. [default: 127.0.0.1:7420]
  --plan
      Print how each node would be started, as JSON, and stop. For scripts.

All other flags are those of titan-node and go to every node. Logs are for reading unless --log-format says
otherwise. A node that is killed is started again after a while. SIGINT or SIGTERM stops all of them.
`;

export interface DevNode {
  readonly id: string;
  readonly grpcAddr: string;
  readonly raftAddr: string;
  readonly args: readonly string[];
}

const DEFAULT_NODES = 3;
const FILE = "dev.json";
/** A port for clients and one for nodes. */
const PORTS_PER_NODE = 2;
const MAX_PORT = 65_535;

const recordSchema = z.strictObject({
  version: z.literal(1),
  /** The system chose the ports. */
  isAnyPort: z.boolean(),
  /** This many of the first nodes founded the cluster, and the others joined it. */
  founders: z.int().min(1),
  nodes: z
    .array(z.strictObject({ id: z.string(), grpcAddr: z.string(), raftAddr: z.string() }))
    .min(1),
});
type DevRecord = z.infer<typeof recordSchema>;

/**
 * Keeps what it chooses in `options.dataDir`, where it finds it again.
 * @throws ConfigError when the cluster that is there is not the one that is wanted
 * @throws NodeError `NODE_ADDRESS` when no port can be had
 */
export async function planDevCluster(options: DevOptions): Promise<readonly DevNode[]> {
  const { dataDir, forAll } = options;
  const found = readRecord(dataDir);
  const record = await extend(found, options);
  if (record !== found) writeRecord(dataDir, record);
  const founders = record.nodes.slice(0, record.founders);
  const peers = founders.map((node) => `${node.id}@${node.grpcAddr}@${node.raftAddr}`).join(",");
  const seeds = founders.map(({ grpcAddr }) => grpcAddr).join(",");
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
        ...(isAlone ? ["--bootstrap"] : entry),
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
      `the cluster in ${dataDir} has ${known.length} nodes: take nodes out of it with titan leave, or choose another ` +
        "--data-dir for a smaller one",
    );
  }
  const first = known[0]?.grpcAddr ?? grpcAddr ?? DEFAULT_GRPC_ADDR;
  const isAnyPort = found?.isAnyPort ?? splitAddress(first).port === 0;
  if (found !== undefined && grpcAddr !== undefined && grpcAddr !== first) {
    const isAny = isAnyPort && splitAddress(grpcAddr).port === 0;
    if (!isAny) {
      throw new ConfigError(
        `the cluster in ${dataDir} listens at ${first}: choose another --data-dir for a cluster at ${grpcAddr}`,
      );
    }
  }
  if (found !== undefined && wanted === known.length) return found;
  const { host, port } = splitAddress(first);
  const more = wanted - known.length;
  const addresses = isAnyPort
    ? await addressesFreeNow(host, more * PORTS_PER_NODE)
    : addressesFrom(host, port + known.length * PORTS_PER_NODE, more * PORTS_PER_NODE);
  const added = Array.from({ length: more }, (_, at) => ({
    id: `n${known.length + at + 1}`,
    grpcAddr: addresses[at * PORTS_PER_NODE] ?? "",
    raftAddr: addresses[at * PORTS_PER_NODE + 1] ?? "",
  }));
  const founders = found?.founders ?? wanted;
  return { version: 1, isAnyPort, founders, nodes: [...known, ...added] };
}

function addressesFrom(host: string, port: number, count: number): readonly string[] {
  if (port + count - 1 > MAX_PORT) {
    throw new ConfigError(`there are no ports up to ${port + count - 1} for all nodes`);
  }
  return Array.from({ length: count }, (_, at) => `${host}:${port + at}`);
}

function readRecord(dataDir: string): DevRecord | undefined {
  const path = join(dataDir, FILE);
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw new ConfigError(`${path} cannot be read: ${String(error)}`, { cause: error });
  }
  try {
    return recordSchema.parse(JSON.parse(text));
  } catch (error) {
    throw new ConfigError(`${path} is not what titan-node dev writes: choose another --data-dir`, {
      cause: error,
    });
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
