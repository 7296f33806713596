/** The draft settings that a compatibility mode completes, and the addresses that it derives. */

import { isLoopback, isWildcard, splitAddress } from "../../model/settings/host-port.js";
import type { SettingName } from "../../model/settings/settings.js";
import { hostPort, splitList } from "../../model/settings/value-types.js";
import { storedNodeId } from "../config/container-defaults.js";
import type { Given, ReadFile } from "../config/sources.js";

const PEER_PORT_OFFSET = 10_000;

export class Draft {
  readonly warnings: string[] = [];
  /**
   * Whether the node runs in the container image. The image's defaults for the node ID and the data
   * directory are applied after the mode's.
   */
  readonly isContainer: boolean;
  readonly sources: Map<SettingName, Given>;
  readonly #mode: string;
  readonly #readFile: ReadFile;

  constructor(
    mode: string,
    sources: Map<SettingName, Given>,
    isContainer: boolean,
    readFile: ReadFile,
  ) {
    this.#mode = mode;
    this.sources = sources;
    this.isContainer = isContainer;
    this.#readFile = readFile;
  }

  text(name: SettingName): string | undefined {
    const value = this.sources.get(name)?.value;
    return typeof value === "string" ? value : undefined;
  }

  isOn(name: SettingName): boolean {
    return [true, "true", "1"].includes(this.sources.get(name)?.value as string);
  }

  /** The entries of a list. A config file's objects become `ID@GRPC@RAFT`. */
  list(name: SettingName): string[] {
    const value = this.sources.get(name)?.value;
    if (!Array.isArray(value)) return splitList(this.text(name) ?? "");
    return value.map((entry) =>
      typeof entry === "string" ? entry : `${entry?.id}@${entry?.grpcAddr}@${entry?.raftAddr}`,
    );
  }

  /** Replaces a value, and keeps its source for messages. */
  set(name: SettingName, value: string): void {
    const { kind = "mode", source = `--compat ${this.#mode}` } = this.sources.get(name) ?? {};
    this.sources.set(name, { name, value, kind, source });
  }

  /** Sets a default. @returns the value in effect */
  fill(name: SettingName, value: string): string {
    if (!this.sources.has(name)) this.set(name, value);
    return this.text(name) ?? value;
  }

  get storedNodeId(): string | undefined {
    const dataDir = this.text("dataDir") ?? (this.isContainer ? "/data" : "./data");
    return storedNodeId(dataDir, this.#readFile);
  }

  /**
   * Sets `--peers`, with this node added if the list omits it. The other nodes must arrive at the
   * same list, so a node that listens on all interfaces assumes the name that they would use.
   * @param entries each as `[id, grpc, raft]`
   */
  setPeers(entries: readonly (readonly string[])[]): void {
    const nodeId = this.text("nodeId") ?? "";
    const addresses = entries.map(([, grpc = ""]) => grpc);
    const host = addresses.every(isLoopback) ? splitAddress(addresses[0] ?? "").host : nodeId;
    const own = (advertised: SettingName, bound: SettingName): string => {
      const address = this.text(advertised) ?? this.text(bound) ?? "";
      return isWildcard(address) ? `${host}:${splitAddress(address).port}` : address;
    };
    const self = [
      nodeId,
      own("advertiseGrpcAddr", "grpcAddr"),
      own("advertiseRaftAddr", "raftAddr"),
    ];
    const all = entries.some(([id]) => id === nodeId) ? entries : [...entries, self];
    this.set(
      "peers",
      all
        .map((entry) => entry.join("@"))
        .toSorted()
        .join(","),
    );
    // A container would otherwise advertise its host name.
    const [, grpc, raft] = all.find(([id]) => id === nodeId) ?? [];
    if (!this.isContainer || grpc === undefined || raft === undefined) return;
    this.fill("advertiseGrpcAddr", grpc);
    this.fill("advertiseRaftAddr", raft);
  }
}

/**
 * Derives the Raft address. The imitated stores use one port per node, often consecutive ones, so
 * Titan's default of the next port may not be free.
 */
export function peerAddressOf(address: string): string {
  // An invalid address is reported once, under its own flag.
  if (!hostPort().safeParse(address).success) return "127.0.0.1:0";
  const { host, port } = splitAddress(address);
  const offset = port + PEER_PORT_OFFSET > 65_535 ? -PEER_PORT_OFFSET : PEER_PORT_OFFSET;
  return `${host}:${port === 0 ? 0 : port + offset}`;
}

export function isSameAddress(one: string, other: string): boolean {
  const normal = (address: string): string => {
    const { host, port } = splitAddress(address.toLowerCase());
    const isLocal = ["", "localhost", "127.0.0.1", "[::1]"].includes(host) || isWildcard(address);
    return `${isLocal ? "" : host}:${port}`;
  };
  return one.includes(":") && normal(one) === normal(other);
}
