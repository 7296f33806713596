/** Keeps the processes of a local cluster running until it is told to stop. */

import { type ChildProcess, spawn } from "node:child_process";
import { EXIT_OK } from "../../model/exit-code.js";
import type { DevNode } from "./dev-plan.js";
import type { DevScreen } from "./dev-screen.js";
import { sharedEnvironment } from "./dev-settings.js";

/** The delay before a killed node restarts: long enough to watch the other nodes carry on. */
const START_AGAIN_MS = 5_000;

interface Member {
  readonly node: DevNode;
  readonly print: (chunk: string) => void;
  process: DevProcess | undefined;
  timer: NodeJS.Timeout | undefined;
}

export class DevCluster {
  readonly #end = Promise.withResolvers<number>();
  /** Resolves with the exit code once all nodes have exited and none is due to restart. */
  readonly ended = this.#end.promise;
  readonly #members: readonly Member[];
  readonly #bin: string;
  readonly #screen: DevScreen;
  #code = EXIT_OK;
  #isStopping = false;
  #hasServed = false;

  constructor(nodes: readonly DevNode[], bin: string, screen: DevScreen) {
    this.#bin = bin;
    this.#screen = screen;
    this.#members = nodes.map((node, at) => ({
      node,
      print: screen.log(node.id, at),
      process: undefined,
      timer: undefined,
    }));
  }

  /** Resolves when all nodes serve; never if the cluster ends before. */
  async start(): Promise<void> {
    await Promise.all(this.#members.map((member) => this.#start(member).serving));
    this.#hasServed = true;
  }

  /** The process id of each node that runs. */
  pids(): readonly (number | undefined)[] {
    return this.#members.map(({ process }) => process?.child.pid);
  }

  /** A node that is still starting may have no handler yet, so it is signaled once it serves. */
  reload(): void {
    for (const { process } of this.#members)
      void process?.serving.then(() => process.child.kill("SIGHUP"));
  }

  /** A node shuts down when its IPC channel closes. On Windows, any signal would kill it at once. */
  stop(): void {
    this.#isStopping = true;
    for (const { process } of this.#members) {
      if (process?.child.connected) process.child.disconnect();
    }
    this.#endIfNoneRuns();
  }

  kill(): void {
    for (const { process } of this.#members) process?.child.kill("SIGKILL");
    this.stop();
  }

  /** Runs a node as a process of its own, which ends when this one does. */
  #start(member: Member): DevProcess {
    const { node, print } = member;
    // The child is detached, so Ctrl-C reaches it only through this process. It notices that this
    // process has exited when the IPC channel closes.
    const child = spawn(process.execPath, [this.#bin, ...node.args], {
      detached: true,
      env: sharedEnvironment(process.env),
      stdio: ["ignore", "pipe", "pipe", "ipc"],
    });
    const outputEnds = [child.stdout, child.stderr].map(
      (stream) =>
        new Promise((end) => stream?.setEncoding("utf8").on("data", print).once("close", end)),
    );
    const serving = new Promise<void>((resolve) => {
      child.on("message", (message: { readonly type?: unknown }) => {
        if (message.type === "listening") resolve();
      });
    });
    void new Promise<DevEnding>((resolve) => {
      child.once("error", (error) => {
        print(`${error.message}\n`);
        resolve({ code: 1, signal: null });
      });
      // Its last output is still unread at "exit", and Node.js emits no "close" after a disconnect.
      child.once("exit", (code, signal) => {
        void Promise.all(outputEnds).then(() => resolve({ code, signal }));
      });
    }).then((ending) => {
      member.process = undefined;
      this.#onEnded(member, ending);
    });
    member.process = { child, serving };
    return member.process;
  }

  #onEnded(member: Member, { code, signal }: DevEnding): void {
    const { id } = member.node;
    if (!this.#isStopping) {
      if (signal !== null && this.#hasServed) {
        const seconds = START_AGAIN_MS / 1_000;
        this.#screen.say(`\n${id} was killed by ${signal} and will restart in ${seconds} s.\n\n`);
        member.timer = setTimeout(() => {
          member.timer = undefined;
          this.#start(member);
        }, START_AGAIN_MS);
      } else {
        this.#screen.say(`\n${id} exited with ${signal ?? `code ${code}`}.\n\n`);
        this.#code = code ?? 1;
        // The cluster cannot form without all its initial nodes, so the others are stopped.
        if (!this.#hasServed) this.stop();
      }
    } else if (code !== EXIT_OK && this.#code === EXIT_OK) this.#code = code ?? 1;
    this.#endIfNoneRuns();
  }

  #endIfNoneRuns(): void {
    if (this.#isStopping) {
      for (const { timer } of this.#members) clearTimeout(timer);
    } else if (this.#members.some(({ timer }) => timer !== undefined)) return;
    if (this.#members.every(({ process }) => process === undefined)) this.#end.resolve(this.#code);
  }
}

interface DevEnding {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

interface DevProcess {
  readonly child: ChildProcess;
  /** Resolves when it serves; never if it ends before. */
  readonly serving: Promise<void>;
}
