/** Selects a compatibility mode, and explains the flags and variables of modes that are not selected. */

import { quote } from "../../model/settings/quote.js";
import { flagOf, type SettingName, variableOf } from "../../model/settings/settings.js";
import { COMPAT_VARIABLE, CONTAINER_VARIABLE, readVariable } from "./environment.js";
import { ConfigError, type Environment, type Sources } from "./sources.js";

export const COMPAT_MODES: readonly string[] = ["titan-kv", "kvstore", "distkv"];

const R = "the R of a quorum keyspace (titan keyspace create NAME --quorum --r COUNT)";
const W = "the W of a quorum keyspace (titan keyspace create NAME --quorum --w COUNT)";

/** The modes that have each flag, and Titan's equivalent if its name differs. */
const FLAGS: Readonly<Record<string, readonly [modes: string, equivalent?: string]>> = {
  "node-id": ["titan-kv, kvstore or distkv"],
  "data-dir": ["titan-kv or distkv"],
  address: ["titan-kv or distkv", "--grpc-addr"],
  peers: ["titan-kv or kvstore"],
  "grpc-addr": ["titan-kv"],
  "raft-addr": ["titan-kv"],
  bootstrap: ["titan-kv"],
  listen: ["kvstore", "--grpc-addr"],
  vnodes: ["kvstore", "--virtual-nodes"],
  rf: ["kvstore", "--replication-factor"],
  r: ["kvstore", R],
  w: ["kvstore", W],
  "seed-nodes": ["distkv", "--join"],
  replicas: ["distkv", "--replication-factor"],
  "read-quorum": ["distkv", R],
  "write-quorum": ["distkv", W],
  "virtual-nodes": ["distkv"],
  "log-level": ["distkv"],
  "heartbeat-interval": ["distkv", "--probe-interval"],
  "suspect-timeout": ["distkv", "--suspicion-timeout"],
  "dead-timeout": ["distkv", "--suspicion-timeout"],
  "gossip-interval": ["distkv", "--probe-interval"],
  "gossip-fanout": ["distkv", "--probe-interval, since news travels on probes"],
  "mem-table-size": ["distkv", "--index-memtable-bytes"],
  "sstable-size": ["distkv", "--data-file-bytes"],
  "bloom-filter-bits": ["distkv", "--index-filter-bits"],
  "compaction-threshold": ["distkv", "--index-compaction-threshold"],
  "tls-enabled": ["distkv"],
  "tls-cert-file": ["distkv"],
  "tls-key-file": ["distkv"],
  "tls-ca-file": ["distkv"],
  "tls-client-auth": ["distkv"],
};

const ADDRESSES = /^\S*:\d+(, ?\S+:\d+)*,?$/;
const COUNT = /^[1-9]$/;
const ANY = /./;

/** Other programs use these names too, so a variable counts only with a value of the right form. */
const VARIABLES: Readonly<
  Record<string, readonly [modes: string, form: RegExp, equivalent: SettingName | { text: string }]>
> = {
  NODE_ID: ["titan-kv or distkv", ANY, "nodeId"],
  DATA_DIR: ["titan-kv or distkv", ANY, "dataDir"],
  GRPC_ADDR: ["titan-kv", ADDRESSES, "grpcAddr"],
  RAFT_ADDR: ["titan-kv", ADDRESSES, "raftAddr"],
  BOOTSTRAP: ["titan-kv", /^true$/i, "bootstrap"],
  PEERS: ["titan-kv", /\|.*\|/, "peers"],
  WAIT_FOR: ["titan-kv", ADDRESSES, { text: "--peers or --join, which wait for other nodes" }],
  RF: ["kvstore", COUNT, "replicationFactor"],
  R: ["kvstore", COUNT, { text: R }],
  W: ["kvstore", COUNT, { text: W }],
  ADDRESS: ["distkv", ADDRESSES, "grpcAddr"],
  SEED_NODES: ["distkv", ADDRESSES, "join"],
  REPLICAS: ["distkv", COUNT, "replicationFactor"],
  READ_QUORUM: ["distkv", COUNT, { text: R }],
  WRITE_QUORUM: ["distkv", COUNT, { text: W }],
  LOG_LEVEL: ["distkv", /^(debug|info|warn(ing)?|error|fatal)$/i, "logLevel"],
};

/**
 * Takes `--compat MODE` out of the arguments. It outranks `TITAN_COMPAT`.
 * @throws ConfigError for an unknown mode
 */
export function selectMode(
  args: readonly string[],
  environment: Environment,
): { readonly mode: string | undefined; readonly rest: readonly string[] } {
  const rest: string[] = [];
  const named = new Set<string>();
  const words = args.values();
  for (const word of words) {
    const [flag, value] = /^--?compat(?:=(.*))?$/s.exec(word) ?? [];
    if (flag === undefined) rest.push(word);
    else named.add(value ?? words.next().value ?? "");
  }
  if (named.size > 1) throw new ConfigError("--compat is given twice, with different modes");
  const [mode = readVariable(environment, COMPAT_VARIABLE)] = named;
  if (mode === undefined || COMPAT_MODES.includes(mode)) return { mode, rest };
  const source = named.size > 0 ? "--compat" : COMPAT_VARIABLE;
  throw new ConfigError(`${source}: ${quote(mode)}: expected one of ${COMPAT_MODES.join(", ")}`);
}

/** What to add to the message about an unknown flag, if a mode has it. */
export function foreignFlagAdvice(flag: string): string | undefined {
  const name = flag.replace(/^--?/, "");
  if (!Object.hasOwn(FLAGS, name)) return undefined;
  const [modes, equivalent = `--${name}`] = FLAGS[name] ?? [];
  return `; Titan's equivalent is ${equivalent}. It is accepted with --compat ${modes}`;
}

/**
 * Variables that nothing has read are warnings, since they may be meant for another program.
 * @param read the variables of the selected mode
 */
export function foreignVariableWarnings(
  environment: Environment,
  sources: Sources,
  read: readonly string[],
): string[] {
  const isContainer = readVariable(environment, CONTAINER_VARIABLE) !== undefined;
  return Object.entries(VARIABLES).flatMap(([name, [modes, form, equivalent]]) => {
    const isRead = read.includes(name) || (isContainer && name === "WAIT_FOR");
    const value = readVariable(environment, name) ?? "";
    if (isRead || !form.test(value)) return [];
    const isSetting = typeof equivalent === "string";
    const kind = isSetting ? sources.get(equivalent)?.kind : undefined;
    // A flag or a Titan variable would override this variable anyway, so no warning is needed.
    if (kind === "flag" || kind === "variable") return [];
    const text = isSetting ? `${flagOf(equivalent)} (${variableOf(equivalent)})` : equivalent.text;
    return [
      `environment variable ${name} is read only with --compat ${modes}; Titan's equivalent is ${text}`,
    ];
  });
}
