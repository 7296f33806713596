/**
 * Three members of etcd with its defaults, and load on them by etcd's own Go client. Needs Debian's
 * packages etcd-server, etcd-client, golang-go and golang-etcd-server-dev.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { freeAddresses } from "@titan/testkit";
import { type Channel, createChannel } from "nice-grpc";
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
  readonly #peers: readonly string[];
  readonly #channels: readonly Channel[];
  readonly #children = new Map<string, { pid: number; close(): Promise<unknown> }>();
  #built: Promise<unknown> | undefined;

  /** Undefined if the stage measures no peers. */
  static async start(stage: Stage): Promise<Etcd | undefined> {
    if (!stage.settings.hasEtcd) return undefined;
    const directory = await mkdtemp(join(stage.settings.directory, "etcd-"));
    const etcd = stage.use(new Etcd(directory, await freeAddresses(NAMES.length * 2)));
    for (const { name } of etcd.members) etcd.startMember(name);
    await etcd.untilServing();
    return etcd;
  }

  private constructor(directory: string, addresses: readonly string[]) {
    this.#directory = directory;
    this.#peers = addresses.slice(NAMES.length);
    this.#channels = NAMES.map((_, at) =>
      createChannel(addresses[at] ?? "", undefined, { "grpc.use_local_subchannel_pool": 1 }),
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
  async measure(operation: string, callers: number, ms: number) {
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
      bytes: VALUE.length,
    };
    const args = Object.entries(flags).flatMap(([name, value]) => [`-${name}`, String(value)]);
    const { stdout } = await run(join(this.#directory, "etcd-load"), args);
    return JSON.parse(stdout) as Measurement;
  }

  startMember(name: string): void {
    const at = NAMES.indexOf(name);
    const client = `http://${this.members[at]?.address}`;
    const peer = `http://${this.#peers[at]}`;
    const cluster = NAMES.map((other, place) => `${other}=http://${this.#peers[place]}`).join(",");
    const args = ["--name", name, "--data-dir", join(this.#directory, name)];
    args.push("--log-level", "error", "--logger", "zap");
    args.push("--listen-client-urls", client, "--advertise-client-urls", client);
    args.push("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer);
    args.push("--initial-cluster", cluster, "--initial-cluster-state", "new");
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

  async leader(): Promise<EtcdMember> {
    const args = ["--endpoints", this.addresses.join(), "endpoint", "status"];
    const { stdout } = await run("etcdctl", args, { env: { ...process.env, ETCDCTL_API: "3" } });
    for (const line of stdout.split("\n")) {
      const [address, , , , isLeader] = line.split(", ");
      const member = this.members.find((one) => one.address === address);
      if (member !== undefined && isLeader === "true") return member;
    }
    throw new Error("etcd has no leader");
  }

  async close(): Promise<void> {
    for (const channel of this.#channels) channel.close();
    await Promise.all(NAMES.map((name) => this.killMember(name)));
  }
}
