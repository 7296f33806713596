/** The processes of the soak test, and the backup directory between them. */
import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { inspectFeed } from "@titan/client/backup";
import { ManagedProcess, ProcessCluster } from "@titan/testkit";
import { SERVER, within } from "../harness/suite.js";
import { CLI, run } from "../support/programs.js";

export const WAIT_MS = 600_000;
/**
 * The size of a node's change history: a sixteenth of --max-memory, which is set to its minimum.
 */
export const HISTORY_BYTES = 24 * 2 ** 20;

const NODE_FLAGS = [
  "--shards=1",
  "--log-level=warn",
  // The limits are small, so that the run reaches them early.
  "--max-memory=384MiB",
  "--cache-bytes=1MiB",
  "--data-file-bytes=1MiB",
  "--max-open-files=16",
  // A busy machine should not cause elections.
  "--heartbeat-interval=400ms",
  "--election-timeout=2s",
];
/** Small batches make enough entries for the standby's log to reach its bound. */
const STANDBY_FLAGS = [...NODE_FLAGS, "--standby", "--max-batch-operations=2"];

export class Sites implements AsyncDisposable {
  readonly primary: ProcessCluster;
  readonly standby: ProcessCluster;
  readonly from: TitanClient;
  readonly to: TitanClient;
  readonly follower: ManagedProcess;
  readonly restorer: ManagedProcess;
  /** The parent of the directories primary, standby, storage and spool. */
  readonly directory: string;
  readonly #key = randomBytes(32).toString("hex");
  readonly #target: string;
  readonly #targetArgs: readonly string[];

  static async start(directory: string, fullIntervalMs: number): Promise<Sites> {
    const start = async (name: string, nodes: number, args: readonly string[]) => {
      const options = { script: SERVER, directory: join(directory, name), nodes, args };
      const cluster = await ProcessCluster.start(options);
      await within(cluster.listening(), WAIT_MS, `the ${name} to serve`);
      return cluster;
    };
    const primary = await start("primary", 3, NODE_FLAGS);
    const standby = await start("standby", 1, STANDBY_FLAGS);
    return new Sites(directory, [primary, standby], fullIntervalMs);
  }

  private constructor(
    directory: string,
    [primary, standby]: readonly [ProcessCluster, ProcessCluster],
    fullIntervalMs: number,
  ) {
    this.directory = directory;
    this.primary = primary;
    this.standby = standby;
    this.from = connect(primary);
    this.to = connect(standby);
    this.#target = join(directory, "mount", "backup");
    this.#targetArgs = [this.#target, "--encryption-key-file", join(directory, "key"), "--json"];
    writeFileSync(join(directory, "key"), this.#key, { mode: 0o600 });
    mkdirSync(join(directory, "storage"));
    this.setTarget("up");
    this.follower = this.#service("follower", "backup", [
      ...endpointFlags(primary),
      "--keep=3",
      "--interval=2s",
      `--full-interval=${Math.round(fullIntervalMs)}ms`,
      `--base-interval=${Math.round(fullIntervalMs / 2)}ms`,
      `--spool-dir=${join(directory, "spool")}`,
    ]);
    this.restorer = this.#service("restorer", "restore", endpointFlags(standby));
  }

  get processes(): ReadonlyMap<string, ManagedProcess> {
    return new Map([
      ...this.primary.nodes.map(({ id, process }) => [id, process] as const),
      ["standby", this.standby.nodes[0]!.process],
      ["follower", this.follower],
      ["restorer", this.restorer],
    ]);
  }

  /**
   * Makes the backup target available or not. When down, it is a symbolic link to itself, which
   * fails every access like a broken mount and does not look like a deletion.
   */
  setTarget(state: "up" | "down"): void {
    const next = join(this.directory, "next-mount");
    symlinkSync(state === "up" ? "storage" : "mount", next);
    renameSync(next, join(this.directory, "mount"));
  }

  async intervals(): Promise<{ readonly fromMs: number; readonly toMs: number }[]> {
    const { intervals } = await inspectFeed(this.#target, {
      encryptionKey: this.#key,
    });
    return intervals.map(({ from, to }) => ({ fromMs: Date.parse(from), toMs: Date.parse(to) }));
  }

  async verify(): Promise<void> {
    await this.#command("backup", "verify");
  }

  async promote(): Promise<void> {
    await this.#command("promote", ...endpointFlags(this.standby));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.processes.values()].map((one) => one.kill()));
    await Promise.all([this.from.close(), this.to.close()]);
  }

  #command(...words: readonly string[]): Promise<string> {
    return within(run([process.execPath, CLI, ...words, ...this.#targetArgs]), WAIT_MS, words[0]!);
  }

  #service(name: string, command: string, flags: readonly string[]): ManagedProcess {
    const args = [command, ...this.#targetArgs, "--follow", ...flags];
    const env = { AWS_EC2_METADATA_DISABLED: "true" };
    return new ManagedProcess({ name, script: CLI, args, env });
  }
}

function connect({ nodes }: ProcessCluster): TitanClient {
  const endpoints = nodes.map(({ address }) => address);
  return new TitanClient({ endpoints, exactlyOnce: true, timeoutMs: 120_000 });
}

function endpointFlags({ nodes }: ProcessCluster): string[] {
  return ["--endpoint", nodes.map(({ address }) => address).join(",")];
}
