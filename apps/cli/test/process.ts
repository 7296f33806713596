/** Runs the built commands as processes: `titan`, and `titan-node` to talk to. */
import { Buffer } from "node:buffer";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { freeAddress } from "@titan/platform";

export const BINARY = join(import.meta.dirname, "..", "bin", "titan.js");

export interface ProcessResult {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

export interface ProcessStage {
  readonly endpoint?: string;
  readonly stdin?: string | Uint8Array;
}

/** Environment of a user who has set nothing but, perhaps, where the server is. */
export function environment(endpoint?: string): NodeJS.ProcessEnv {
  const { PATH, TMPDIR } = process.env;
  const env = { PATH, TMPDIR, NO_COLOR: "1", TITAN_HISTORY: "" };
  return endpoint === undefined ? env : { ...env, TITAN_ENDPOINTS: endpoint };
}

/** Also keeps a follower's spool out of the user's home directory. */
export function spoolingEnvironment(endpoint?: string): NodeJS.ProcessEnv {
  const { XDG_STATE_HOME, AWS_EC2_METADATA_DISABLED } = process.env;
  return { ...environment(endpoint), XDG_STATE_HOME, AWS_EC2_METADATA_DISABLED };
}

/** Runs `titan ...words` to its end. */
export function runTitan(
  words: readonly string[],
  { endpoint, stdin }: ProcessStage = {},
): Promise<ProcessResult> {
  return run(process.execPath, [BINARY, ...words], endpoint, stdin);
}

/** Runs a script of bash in which `titan` is the command, with pipefail. */
export function runBash(script: string, endpoint?: string): Promise<ProcessResult> {
  const titan = `titan() { "${process.execPath}" "${BINARY}" "$@"; }`;
  return run("bash", ["--norc", "-o", "pipefail", "-c", `${titan}\n${script}`], endpoint, "");
}

async function run(
  command: string,
  args: readonly string[],
  endpoint: string | undefined,
  stdin: string | Uint8Array | undefined,
): Promise<ProcessResult> {
  const child = spawn(command, args, { env: environment(endpoint), timeout: 240_000 });
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => stderr.push(chunk));
  // A command may end without reading its input.
  child.stdin.on("error", () => {});
  child.stdin.end(stdin ?? "");
  const [code] = (await once(child, "close")) as [number | null];
  return {
    code,
    stdout: Buffer.concat(stdout),
    stderr: Buffer.concat(stderr).toString(),
  };
}

/** A titan-node of its own, on a free port, with its data in a scratch directory. */
export class Server {
  readonly endpoint: string;
  readonly #child: ChildProcess;
  readonly #directory: string;

  private constructor(endpoint: string, child: ChildProcess, directory: string) {
    this.endpoint = endpoint;
    this.#child = child;
    this.#directory = directory;
  }

  /** Returns before the node listens. */
  static spawn(endpoint: string, args: readonly string[]): Server {
    const { child, directory } = spawnNode([...args, "--sync", "never"]);
    return new Server(endpoint, child, directory);
  }

  /** @param binary another titan-node than this checkout's */
  static async start(binary?: string): Promise<Server> {
    const { child, directory } = spawnNode(
      ["--grpc-addr", "127.0.0.1:0", "--sync", "never"],
      binary,
    );
    const endpoint = await new Promise<string>((resolve, reject) => {
      child.once("exit", (code) => reject(new Error(`titan-node ended with ${String(code)}`)));
      child.on("message", (message: { type: string; address: string }) => {
        if (message.type === "listening") resolve(message.address);
      });
    });
    return new Server(endpoint, child, directory);
  }

  /**
   * Starts a node that keeps waiting to join a cluster that does not exist. It returns before the
   * node listens.
   */
  static async startWaiting(): Promise<Server> {
    const endpoint = await freeAddress();
    const addresses = ["--grpc-addr", endpoint, "--raft-addr", await freeAddress()];
    const args = ["--node-id", "waiting", ...addresses, "--join", await freeAddress()];
    const { child, directory } = spawnNode(args);
    return new Server(endpoint, child, directory);
  }

  /** Suspends the process with its connections open, to simulate a hung machine. */
  freeze(): void {
    this.#child.kill("SIGSTOP");
  }

  thaw(): void {
    this.#child.kill("SIGCONT");
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode === null) {
      const ended = once(this.#child, "exit");
      this.#child.kill("SIGTERM");
      await ended;
    }
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

function ownNode(): string {
  const manifest = createRequire(import.meta.url).resolve("@titan/node/package.json");
  return join(dirname(manifest), "bin", "titan-node.js");
}

function spawnNode(
  args: readonly string[],
  binary = ownNode(),
): { child: ChildProcess; directory: string } {
  const directory = mkdtempSync(join(tmpdir(), "titan-cli-server-"));
  const child = spawn(process.execPath, [binary, "--data-dir", directory, ...args], {
    // Several shards show faults that the default of one would hide.
    env: { ...environment(), TITAN_SHARDS: "4" },
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  return { child, directory };
}
