/**
 * Stands in for a container engine. A Compose service gets its user, variables and volumes, a
 * read-only root, its own host name and processes, and an address on a private bridge.
 */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type Image, ROOT, run, SANDBOX } from "./images.js";

/** The first host is the one on which the tests themselves run. */
const HOSTS = ["jaeger", "node1", "node2", "node3", "nginx", "prometheus", "secrets", "init"];
export const addressOf = (host: string): string => `192.0.2.${HOSTS.indexOf(host) + 1}`;

export interface Service {
  readonly image?: string;
  readonly build?: object;
  readonly depends_on?: Record<string, { condition: string }>;
  readonly user?: string;
  readonly mem_limit?: string;
  readonly command?: string[] | null;
  readonly environment?: Record<string, string>;
  readonly ports?: { host_ip: string; published: string; target: number }[];
  readonly volumes?: { type: string; source: string; target: string; read_only?: boolean }[];
}

export interface Project {
  readonly name: string;
  readonly services: Record<string, Service>;
}

/** Validates a Compose file and returns its model. */
export function compose(file: string, ...flags: string[]): Project {
  const path = join(ROOT, "deploy/compose", file);
  return JSON.parse(run("docker-compose", "-f", path, ...flags, "config", "--format=json"));
}

export function createNetwork(): void {
  const lines = HOSTS.map((host) => `${addressOf(host)} ${host}\n`);
  writeFileSync(join(SANDBOX, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  run("mount", "--bind", join(SANDBOX, "hosts"), "/etc/hosts");
  run("mount", "-t", "tmpfs", "tmpfs", "/run");
  const ip = (line: string): string => run("ip", ...line.split(" "));
  ip("link set lo up");
  ip("link add hub up type bridge");
  ip(`address add ${addressOf("jaeger")}/24 dev hub`);
  for (const host of HOSTS.slice(1)) {
    ip(`netns add ${host}`);
    ip(`link add ${host} type veth peer name eth0 netns ${host}`);
    ip(`link set ${host} master hub up`);
    ip(`-n ${host} address add ${addressOf(host)}/24 dev eth0`);
    for (const link of ["lo", "eth0"]) ip(`-n ${host} link set ${link} up`);
  }
}

/** Answers DNS queries of `host` for these names only. @returns a function that stops it */
export function serveNames(host: string, names: readonly string[]): () => Promise<unknown> {
  const script = join(import.meta.dirname, "dns.mjs");
  const pairs = names.map((name) => `${name}=${addressOf(name)}`);
  const child = spawn("nsenter", [`--net=/run/netns/${host}`, process.execPath, script, ...pairs]);
  const closed = once(child, "close");
  return () => {
    child.kill();
    return closed;
  };
}

export function volumeOf(project: Project, name: string): string {
  return join(SANDBOX, `${project.name}_${name}`);
}

function mountsOf(project: Project, { image, volumes = [] }: Service, root: string): string[] {
  // nginx gets no /etc/hosts, so that it must use DNS, where a name can be missing.
  const hosts = image?.startsWith("nginx") ? [] : ["/etc/hosts"];
  const system = [...hosts, "/dev/null"].map((path) => ({
    type: "bind",
    source: path,
    target: path,
    read_only: false,
  }));
  return [...system, ...volumes].map(({ type, source, target, read_only }) => {
    const from = type === "volume" ? volumeOf(project, source) : source;
    const to = join(root, target);
    const isFile = type === "bind" && !statSync(from).isDirectory();
    mkdirSync(isFile ? dirname(to) : to, { recursive: true });
    if (isFile) writeFileSync(to, "");
    // As in Docker, a new volume takes the owner and mode of its mount point.
    if (!existsSync(from)) run("cp", "-a", to, from);
    return `mount --bind ${read_only ? "-o ro" : ""} '${from}' '${to}'`;
  });
}

export class Container {
  log = "";
  readonly exitCode: Promise<number | null>;
  readonly #child: ChildProcess;
  readonly #enter: string[];

  constructor(project: Project, name: string, image: Image, overrides: Service = {}) {
    const declared = project.services[name]!;
    const service = { ...declared, ...overrides };
    const { root } = image;
    const variables = {
      PATH: "/usr/local/bin:/usr/bin:/bin",
      ...declared.environment,
      ...overrides.environment,
    };
    this.#enter = [
      ...["chroot", `--userspec=${service.user ?? image.User}`, root, "/usr/bin/env", "-i"],
      ...Object.entries(variables).map((pair) => pair.join("=")),
    ];
    mkdirSync(join(root, "proc"), { recursive: true });
    const script = [
      `hostname ${name}`,
      `mount --bind -o ro '${root}' '${root}'`,
      `mount -t proc proc '${root}/proc'`,
      `mount -t tmpfs tmpfs '${root}/tmp'`,
      ...mountsOf(project, service, root),
      'exec "$@"',
    ].join(" && ");
    this.#child = spawn("nsenter", [
      ...`--net=/run/netns/${name} unshare --mount --uts --pid --kill-child sh -c`.split(" "),
      ...[script, "sh", ...this.#enter, ...image.Entrypoint, ...(service.command ?? [])],
    ]);
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on("data", (chunk: Buffer) => (this.log += chunk.toString()));
    }
    this.exitCode = once(this.#child, "close").then(([code]) => code);
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The container's first process. */
  get #pid(): string {
    return run("pgrep", "-P", `${this.#child.pid}`);
  }

  async exec(...command: string[]): Promise<string> {
    const args = [
      "--target",
      this.#pid,
      "--mount",
      "--uts",
      "--net",
      "--pid",
      ...this.#enter,
      ...command,
    ];
    return (await promisify(execFile)("nsenter", args)).stdout.trim();
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    if (this.isRunning) process.kill(Number(this.#pid), signal);
    return this.exitCode;
  }
}
