/**
 * Three members of etcd with its defaults, and load on them by etcd's own Go client. Needs Debian's
 * packages etcd-server, etcd-client, golang-go and golang-etcd-server-dev.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { freeAddresses, type TestNodeFiles } from "@titan/testkit";
import { type Channel, ChannelCredentials, createChannel } from "nice-grpc";
import { PEERS_DIRECTORY } from "../../checkout.js";
import { type Measurement, untilAnswered, VALUE } from "../../load.js";
import { adopt } from "../../processes.js";
import type { Stage } from "../stage.js";
import { type EtcdKv, etcdKv } from "./etcd-rpc.js";

export interface EtcdMember {
  readonly name: string;
  readonly address: string;
  readonly kv: EtcdKv;
}

const run = promisify(execFile);
const NAMES = ["e1", "e2", "e3"];

/** Undefined where etcd is not installed. */
export function etcdVersion(): string | undefined {
  try {
    const text = execFileSync("etcd", ["--version"], { encoding: "utf8" });
    return /etcd Version: (\S+)/.exec(text)?.[1];
  } catch {
    return undefined;
  }
}

export class Etcd {
  readonly members: readonly EtcdMember[];
  readonly #directory: string;
  readonly #tls: TestNodeFiles | undefined;
  readonly #peers: readonly string[];
  readonly #channels: readonly Channel[];
  readonly #children = new Map<string, { pid: number; close(): Promise<unknown> }>();
  #built: Promise<unknown> | undefined;
  #user: readonly string[] = [];

  /** Undefined if the stage measures no peers. */
  static async start(stage: Stage, tls?: TestNodeFiles): Promise<Etcd | undefined> {
    if (!stage.settings.hasEtcd) return undefined;
    const directory = await mkdtemp(join(stage.settings.directory, "etcd-"));
    const etcd = stage.use(new Etcd(directory, await freeAddresses(NAMES.length * 2), tls));
    for (const { name } of etcd.members) etcd.startMember(name);
    await etcd.untilServing();
    return etcd;
  }

  private constructor(directory: string, addresses: readonly string[], tls?: TestNodeFiles) {
    const credentials = tls && ChannelCredentials.createSsl(readFileSync(tls.tlsCaFile));
    this.#tls = tls;
    this.#directory = directory;
    this.#peers = addresses.slice(NAMES.length);
    this.#channels = NAMES.map((_, at) =>
      createChannel(addresses[at] ?? "", credentials, {
        "grpc.use_local_subchannel_pool": 1,
        "grpc.ssl_target_name_override": "localhost",
      }),
    );
    this.members = this.#channels.map((channel, at) => ({
      name: NAMES[at] ?? "",
      address: addresses[at] ?? "",
      kv: etcdKv(channel),
    }));
  }

  get pids(): readonly number[] {
    return [...this.#children.values()].map(({ pid }) => pid);
  }

  get addresses(): readonly string[] {
    return this.members.map(({ address }) => address);
  }

  /** Runs a closed loop by the Go client, with four connections. */
  async measure(operation: string, callers: number, ms: number, bytes = VALUE.length) {
    this.#built ??= run("go", ["build", "-o", join(this.#directory, "etcd-load"), "."], {
      cwd: join(PEERS_DIRECTORY, "etcd-load"),
      env: { ...process.env, GO111MODULE: "off", GOPATH: "/usr/share/gocode" },
    });
    await this.#built;
    const flags = {
      endpoints: this.addresses.join(),
      operation,
      callers,
      seconds: ms / 1e3,
      bytes,
    };
    const args = Object.entries(flags).flatMap(([name, value]) => [`-${name}`, String(value)]);
    if (this.#tls !== undefined) args.push("-ca", this.#tls.tlsCaFile);
    const { stdout } = await run(join(this.#directory, "etcd-load"), [...args, ...this.#user]);
    return JSON.parse(stdout) as Measurement;
  }

  startMember(name: string): void {
    const at = NAMES.indexOf(name);
    const scheme = this.#tls === undefined ? "http" : "https";
    const client = `${scheme}://${this.members[at]?.address}`;
    const peer = `${scheme}://${this.#peers[at]}`;
    const cluster = NAMES.map((other, place) => `${other}=${scheme}://${this.#peers[place]}`).join(
      ",",
    );
    const args = ["--name", name, "--data-dir", join(this.#directory, name)];
    args.push("--log-level", "error", "--logger", "zap");
    args.push("--listen-client-urls", client, "--advertise-client-urls", client);
    args.push("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer);
    args.push("--initial-cluster", cluster, "--initial-cluster-state", "new");
    if (this.#tls !== undefined) {
      const { tlsCertFile, tlsKeyFile, tlsCaFile } = this.#tls;
      args.push("--cert-file", tlsCertFile, "--key-file", tlsKeyFile);
      args.push("--peer-cert-file", tlsCertFile, "--peer-key-file", tlsKeyFile);
      args.push("--peer-trusted-ca-file", tlsCaFile, "--peer-client-cert-auth");
    }
    const child = spawn("etcd", args, { stdio: "ignore" });
    this.#children.set(name, { pid: child.pid ?? 0, ...adopt(child) });
  }

  async killMember(name: string): Promise<void> {
    await this.#children.get(name)?.close();
  }

  /** Resolves when each member takes a write. */
  async untilServing(): Promise<void> {
    for (const { kv } of this.members) {
      await untilAnswered((options) => kv.put({ key: VALUE, value: VALUE }, options));
    }
  }

  /** From now on, {@link measure} runs as a user who may read and write the keys with `prefix`. */
  async enableAccessControl(prefix: string): Promise<void> {
    const commands = [
      "user add root:root",
      "user add bench:bench",
      "role add bench",
      `role grant-permission bench --prefix readwrite ${prefix}`,
      "user grant-role bench bench",
      "auth enable",
    ];
    const { address } = await this.leader();
    for (const command of commands) await this.#ctl(address, ...command.split(" "));
    this.#user = ["-user", "bench:bench"];
  }

  async leader(): Promise<EtcdMember> {
    const found = (await this.#status()).find(({ isLeader }) => isLeader);
    const member = this.members.find(({ address }) => address === found?.address);
    if (member === undefined) throw new Error("etcd has no leader");
    return member;
  }

  /** Hands leadership to another member, as an operator would. */
  async moveLeader(): Promise<void> {
    const other = (await this.#status()).find(({ isLeader }) => !isLeader);
    await this.#ctl((await this.leader()).address, "move-leader", other?.id ?? "");
  }

  async close(): Promise<void> {
    for (const channel of this.#channels) channel.close();
    await Promise.all(NAMES.map((name) => this.killMember(name)));
  }

  async #status() {
    const lines = (await this.#ctl(this.addresses.join(), "endpoint", "status")).trim().split("\n");
    return lines.map((line) => {
      const [address, id, , , isLeader] = line.split(", ");
      return { address, id, isLeader: isLeader === "true" };
    });
  }

  async #ctl(endpoints: string, ...args: readonly string[]): Promise<string> {
    const env = { ...process.env, ETCDCTL_API: "3", ETCDCTL_CACERT: this.#tls?.tlsCaFile };
    return (await run("etcdctl", ["--endpoints", endpoints, ...args], { env })).stdout;
  }
}
