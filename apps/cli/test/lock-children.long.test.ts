/** The children of the command of `titan lock` end with the lock, or keep it held. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { machineMs } from "../src/system/clock.js";
import { BINARY, environment, runTitan, Server } from "./process.js";

const WAIT = { timeout: 60_000, interval: 50 };
/** Each starts a child and prints its ID. A child ends by itself if a test fails to end it. */
const CHILDREN = {
  plain: "sleep 100 & echo $!",
  orphan: "(sleep 100 & echo $!)",
  withoutEnvironment: "env -i sleep 100 & echo $!",
  service: "setsid sleep 100 & echo $!",
  nohup: "nohup sleep 100 >/dev/null 2>&1 & echo $!",
  stubborn: "(trap '' TERM; exec sleep 100) & echo $!",
};

function isRunning(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "latin1").includes(") Z ");
  } catch {
    return false;
  }
}

test.runIf(process.platform === "linux").each([
  { sent: 0, graceMs: 100_000, signal: "SIGTERM" },
  // The watchdog sends no second SIGTERM, so the work lives until the deadline.
  { sent: 1, graceMs: 0, signal: "SIGKILL" },
])(
  "the lock watchdog sends $signal at its deadline, even while input keeps arriving",
  { timeout: 120_000 },
  async ({ sent, graceMs, signal }) => {
    const work = spawn("sleep", ["100"]);
    const script = join(dirname(BINARY), "..", "dist", "lock-watchdog.cjs");
    const watchdog = spawn(process.execPath, [script, randomUUID()]);
    watchdog.stdin.on("error", () => {});
    const line = `${work.pid} ${machineMs()} ${machineMs() + graceMs} ${sent}\n`;
    const lines = setInterval(() => watchdog.stdin.write(line), 100);
    onTestFinished(() => {
      clearInterval(lines);
      for (const child of [work, watchdog]) child.kill("SIGKILL");
    });
    expect(await once(work, "exit")).toEqual([null, signal]);
  },
);

describe.runIf(process.platform === "linux")("lock", { timeout: 120_000 }, () => {
  let server: Server;
  beforeAll(async () => void (server = await Server.start()), 60_000);
  afterAll(() => server.stop());

  /** The script waits for a line of input after it has started the children. */
  async function start(key: string, children: readonly string[]) {
    const script = `${children.join("\n")}\nread code; exit $code`;
    const args = [BINARY, "lock", key, "--ttl", "6s", "--timeout", "60s", "--", "sh", "-c", script];
    const titan: ChildProcess = spawn(process.execPath, args, {
      env: environment(server.endpoint),
    });
    const exit = once(titan, "exit").then(([code]) => code as number | null);
    let output = "";
    titan.stdout?.on("data", (chunk: Buffer) => (output += chunk));
    const listed = (): number[] => output.split("\n").slice(0, -1).map(Number);
    onTestFinished(() => {
      titan.kill("SIGKILL");
      for (const pid of listed().filter(isRunning)) process.kill(pid, "SIGKILL");
    });
    const hasStarted = (pid: number): boolean =>
      readFileSync(`/proc/${pid}/comm`, "utf8") === "sleep\n";
    await vi.waitUntil(() => listed().filter(hasStarted).length === children.length, WAIT);
    return { titan, exit, running: () => listed().filter(isRunning), pids: listed() };
  }

  test("ends all children when the lock is lost", async () => {
    const { exit, running } = await start("lost", Object.values(CHILDREN));
    await runTitan(["delete", "lost"], server);
    expect([await exit, running()]).toEqual([122, []]);
  });

  test("terminates all child processes after SIGTERM", async () => {
    const { titan, exit, running } = await start("term", [
      CHILDREN.withoutEnvironment,
      CHILDREN.orphan,
    ]);
    titan.kill("SIGTERM");
    expect([await exit, running()]).toEqual([143, []]);
  });

  test("after the command has exited, waits for its children, except detached ones", async () => {
    const { service, nohup, plain, orphan } = CHILDREN;
    const { titan, exit, running, pids } = await start("done", [service, nohup, plain, orphan]);
    let notes = "";
    titan.stderr?.on("data", (chunk: Buffer) => (notes += chunk));
    titan.stdin?.end("7\n");
    await vi.waitUntil(() => notes.includes("the lock is held until"), WAIT);
    expect((await runTitan(["lock", "done", "--no-wait", "--", "true"], server)).code).toBe(121);
    for (const pid of pids.slice(2)) process.kill(pid, "SIGKILL");
    expect([await exit, running()]).toEqual([7, pids.slice(0, 2)]);
  });

  test.each([
    ["SIGINT", 130],
    ["SIGTERM", 143],
  ] as const)("terminates the children that it waits for after %s", async (signal, code) => {
    const { titan, exit, running } = await start(`late-${signal}`, [CHILDREN.orphan]);
    const waiting = once(titan.stderr!, "data");
    titan.stdin?.end("0\n");
    await waiting;
    titan.kill(signal);
    expect([await exit, running()]).toEqual([code, []]);
    expect((await runTitan(["get", `late-${signal}`], server)).code).toBe(3);
  });

  test.each(["SIGKILL", "SIGHUP"] as const)(
    "terminates all child processes when %s kills titan",
    async (signal) => {
      const { titan, running } = await start(signal, [CHILDREN.orphan, CHILDREN.stubborn]);
      titan.kill(signal);
      await vi.waitFor(() => expect(running()).toEqual([]), WAIT);
    },
  );

  test("terminates all child processes when titan is suspended until the lock expires", async () => {
    const { titan, exit, running } = await start("stopped", [CHILDREN.plain]);
    titan.kill("SIGSTOP");
    await vi.waitFor(() => expect(running()).toEqual([]), WAIT);
    titan.kill("SIGCONT");
    expect(await exit).toBe(122);
  });
});
