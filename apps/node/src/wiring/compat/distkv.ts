/** `--compat distkv`: the command line of a Dynamo-style store with an LSM tree. */

import { isIPv4 } from "node:net";
import { parseGoDuration } from "@titan/platform";
import { splitAddress } from "../../model/settings/host-port.js";
import { quote } from "../../model/settings/quote.js";
import { ConfigError } from "../config/sources.js";
import { AdminService, DistKV } from "./distkv-services.js";
import { type Draft, isSameAddress, peerAddressOf } from "./draft.js";
import type { Mode, Option } from "./mode.js";

const LOG_LEVELS: Readonly<Record<string, string>> = { warning: "warn", fatal: "error" };

function logLevel(text: string): string {
  const level = text.toLowerCase();
  return LOG_LEVELS[level] ?? level;
}

function duration(text: string, source: string): string {
  const durationMs = parseGoDuration(text);
  if (durationMs !== undefined) return `${durationMs}ms`;
  throw new ConfigError(`${source}: ${quote(text)}: expected a duration, such as 500ms or 1m30s`);
}

/** Clamps a tuning value that distkv accepts to Titan's range, with a warning. */
function within(min: number, max: number): NonNullable<Option["convert"]> {
  return (text, source, warn) => {
    if (!/^[1-9]\d*$/.test(text)) return text;
    const value = Math.min(max, Math.max(min, Number(text)));
    if (value !== Number(text))
      warn(`${source} ${text} is outside of ${min} to ${max}; using ${value}`);
    return String(value);
  };
}

/** In Go, an address without a host dials this machine. */
const withHosts = (seeds: string): string => seeds.replace(/(^|,)\s*:(?=\d)/g, "$1localhost:");

/** The first label of the host's name. An IP address has none. */
function labelOf(seed: string): string {
  const { host } = splitAddress(seed);
  return isIPv4(host) ? "" : (host.split(".")[0] ?? "");
}

function completeSeeds(draft: Draft, address: string): void {
  const nodeId = draft.text("nodeId") ?? "";
  const seeds = draft.list("join");
  const labels = new Set(seeds.map(labelOf));
  // The pods of a StatefulSet share one list, and each is named as the first label of its host.
  const ports = [address, draft.text("advertiseGrpcAddr") ?? address].map(
    (own) => splitAddress(own).port,
  );
  const isListed = seeds.some(
    (seed) => labelOf(seed) === nodeId && ports.includes(splitAddress(seed).port),
  );
  if (isListed && !labels.has("") && labels.size === seeds.length && !draft.sources.has("peers")) {
    draft.sources.delete("join");
    draft.setPeers(seeds.map((seed) => [labelOf(seed), seed, peerAddressOf(seed)]));
    if (seeds.length > 1) draft.fill("autoJoin", "true");
    return;
  }
  const others = seeds.filter((seed) => !isSameAddress(seed, address));
  if (others.length < seeds.length) {
    draft.set("join", others.join(","));
    if (others.length > 0 && draft.storedNodeId === undefined) {
      draft.warnings.push(
        "-seed-nodes lists this node, which will wait to join the others: start the first node of a new cluster without seeds",
      );
    }
  }
  // A pod that is not in the seed list can be reached only by its full name, so it advertises that.
  const [seed = ""] = others;
  const stemOf = (name: string) => /^(.+)-\d+$/.exec(name)?.[1];
  const stem = stemOf(nodeId);
  if (!draft.isContainer || stem === undefined || stem !== stemOf(labelOf(seed))) return;
  const host = splitAddress(seed).host.replace(labelOf(seed), nodeId);
  if (host === nodeId) return;
  draft.fill("advertiseGrpcAddr", `${host}:0`);
  draft.fill("advertiseRaftAddr", `${host}:0`);
}

function complete(draft: Draft): void {
  const address = draft.fill("grpcAddr", draft.isContainer ? "0.0.0.0:8080" : "localhost:8080");
  draft.fill("raftAddr", peerAddressOf(address));
  draft.fill("index", "disk");
  // Titan's own variables and config file keep their meaning: there, a certificate implies TLS.
  if (draft.sources.get("tlsCertFile")?.kind === "flag") draft.fill("tlsEnabled", "false");
  if (draft.isOn("tlsEnabled") && draft.sources.get("tlsEnabled")?.kind === "flag")
    draft.fill("tlsClientAuth", "NoClientCert");
  completeSeeds(draft, address);
}

export const distkv: Mode = {
  options: [
    { flag: "node-id", variable: "NODE_ID", target: "nodeId" },
    { flag: "address", variable: "ADDRESS", target: "grpcAddr" },
    { flag: "data-dir", variable: "DATA_DIR", target: "dataDir" },
    { flag: "seed-nodes", variable: "SEED_NODES", target: "join", convert: withHosts },
    { flag: "replicas", variable: "REPLICAS", target: "replicationFactor" },
    { flag: "read-quorum", variable: "READ_QUORUM", target: "r" },
    { flag: "write-quorum", variable: "WRITE_QUORUM", target: "w" },
    { flag: "log-level", variable: "LOG_LEVEL", target: "logLevel", convert: logLevel },
    { flag: "heartbeat-interval", target: "probeInterval", convert: duration },
    { flag: "dead-timeout", target: "suspicionTimeout", convert: duration },
    { flag: "mem-table-size", target: "indexMemtableBytes", convert: within(2 ** 16, 2 ** 30) },
    { flag: "bloom-filter-bits", target: "indexFilterBits", convert: within(1, 32) },
    { flag: "compaction-threshold", target: "indexCompactionThreshold", convert: within(2, 16) },
    { flag: "suspect-timeout" },
    { flag: "gossip-interval" },
    { flag: "gossip-fanout" },
    { flag: "sstable-size" },
  ],
  complete,
  isQuorum: true,
  packageName: "distkv",
  services: { DistKV, AdminService },
};
