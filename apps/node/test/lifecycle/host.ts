/** A machine or container that runs one node. Its disk persists across restarts of the process. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const PACKAGE = join(import.meta.dirname, "..", "..", "..");
const BIN = join(PACKAGE, "bin", "titan-node.js");
const ENTRYPOINT = join(PACKAGE, "..", "..", "deploy", "docker", "entrypoint.sh");
/** A script that sets the host name and the hosts file, and then runs its remaining arguments. */
const ENTER = 'hostname "$0" && mount --bind "$1" /etc/hosts && shift && exec "$@"';

const GRACE_MS = 30_000;

export interface HostInit {
  readonly id: string;
  readonly dataDir: string;
  readonly grpcPort: number;
  readonly raftPort: number;
  /** The `--peers` or `--join` flag, with its value. */
  readonly entry: readonly string[];
  /** The hosts file that names the containers, or undefined for a plain process. */
  readonly hostsFile: string | undefined;
  /** A folder that contains the `titan-node` command. */
  readonly binFolder: string;
}

export interface Ending {
  readonly status: number | string;
  /** The last line that it wrote. */
  readonly last: string;
}

export class Host {
  readonly id: string;
  readonly #init: HostInit;
  #child: ChildProcess | undefined;
  #output = "";
  #ended: Promise<Ending> | undefined;
  /** The number of containers created for this host so far. Each gets a different name. */
  #containers = 0;

  constructor(init: HostInit) {
    this.id = init.id;
    this.#init = init;
  }

  get address(): string {
    return `127.0.0.1:${this.#init.grpcPort}`;
  }

  /** The node's ID in the cluster. In a container, it is the name of the disk's first container. */
  get nodeId(): string {
    const identity = readFileSync(join(this.#init.dataDir, "node.json"), "utf8");
    return (JSON.parse(identity) as { readonly nodeId: string }).nodeId;
  }

  get output(): string {
    return this.#output;
  }

  get serves(): boolean {
    return this.#output.includes('"msg":"serving"');
  }

  get hasLeft(): boolean {
    return existsSync(join(this.#init.dataDir, "left-cluster"));
  }

  /** Resolves when the process has ended. */
  get ended(): Promise<Ending> | undefined {
    return this.#ended;
  }

  start(): void {
    const { dataDir, grpcPort, raftPort, entry, hostsFile, id, binFolder } = this.#init;
    this.#output = "";
    const flags = ["--data-dir", dataDir, "--shards", "4", ...entry];
    const addresses = { grpc: `127.0.0.1:${grpcPort}`, raft: `127.0.0.1:${raftPort}` };
    let child: ChildProcess;
    if (hostsFile === undefined) {
      const own = ["--node-id", id, "--grpc-addr", addresses.grpc, "--raft-addr", addresses.raft];
      const args = [BIN, ...flags, ...own];
      child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    } else {
      this.#containers += 1;
      // The first container has the name in `--peers`. Later ones get new names, as recreated
      // containers do.
      const name = this.#containers === 1 ? id : `${id}-again${this.#containers}`;
      const namespaces = ["--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"];
      const words = [...namespaces, "sh", "-c", ENTER, name, hostsFile, ENTRYPOINT, ...flags];
      child = spawn("unshare", words, {
        stdio: ["ignore", "pipe", "pipe"],
        env: {
          PATH: `${binFolder}:${process.env["PATH"] ?? ""}`,
          TITAN_DATA_DIR: dataDir,
          TITAN_GRPC_ADDR: addresses.grpc,
          TITAN_RAFT_ADDR: addresses.raft,
        },
      });
    }
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on("data", (chunk) => {
        this.#output += String(chunk);
      });
    }
    this.#ended = new Promise((resolve) => {
      child.once("close", (code, signal) => {
        this.#child = undefined;
        const last = this.#output.trim().split("\n").at(-1) ?? "";
        resolve({ status: signal ?? code ?? "?", last });
      });
    });
  }

  /** Signals the first process, as a container engine does, and kills it after a grace period. */
  signal(name: "SIGTERM" | "SIGKILL"): void {
    const overdue = setTimeout(() => this.signal("SIGKILL"), GRACE_MS);
    void this.#ended?.then(() => clearTimeout(overdue));
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    try {
      process.kill(this.#init.hostsFile === undefined ? pid : firstChildOf(pid), name);
    } catch {
      // It has ended by itself meanwhile.
    }
  }
}

function firstChildOf(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return Number(children.split(" ")[0] || pid);
}
