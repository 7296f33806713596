import { EventEmitter } from "node:events";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { nodePorts } from "../src/model/store-ports.js";
import { type ProcessIo, processIo, runCommand } from "../src/wiring/command.js";

/** A node of the command, whose signals and clock the test gives. */
async function servingCommand() {
  let nowMs = 1_000;
  let signal: (name: "SIGINT" | "SIGTERM") => void = () => undefined;
  const exits: number[] = [];
  let listening: () => void = () => undefined;
  const serves = new Promise<void>((resolve) => {
    listening = resolve;
  });
  const io: ProcessIo = {
    environment: {},
    stdout: { write: () => true },
    stderr: { write: () => true },
    onSignal: (callback) => {
      signal = callback;
    },
    onReload: () => undefined,
    onParentGone: () => undefined,
    sendToParent: () => listening(),
    exit: (code) => {
      exits.push(code);
    },
  };
  const real = nodePorts();
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => real.clock.wallMs(),
    schedule: (delayMs: number, callback: () => void) => real.clock.schedule(delayMs, callback),
  };
  const ports = {
    ...real,
    clock,
    fileSystem: new MemoryFileSystem(),
    processes: new FakeMachine().start(1),
  };
  const args = ["--grpc-addr", "127.0.0.1:0", "--data-dir", "/data"];
  const ended = runCommand(args, io, ports);
  await serves;
  const send = (name: "SIGINT" | "SIGTERM") => signal(name);
  const pass = (ms: number) => {
    nowMs += ms;
  };
  return { ended, exits, send, pass };
}

test("two signals in immediate succession count as one request, and the node stops gracefully", async () => {
  const { ended, exits, send, pass } = await servingCommand();
  send("SIGTERM");
  pass(299);
  send("SIGTERM");
  expect(await ended).toBe(0);
  expect(exits).toEqual([]);
});

test("a second stop signal exits at once", async () => {
  const { ended, exits, send, pass } = await servingCommand();
  send("SIGTERM");
  pass(300);
  send("SIGINT");
  expect(exits).toEqual([130]);
  expect(await ended).toBe(0);
});

test.each([
  { isTTY: true, env: {}, meaning: "stop" },
  { isTTY: false, env: {}, meaning: "reload" },
  { isTTY: true, env: { TITAN_CONTAINER_HOSTNAME: "box" }, meaning: "reload" },
])("SIGHUP means $meaning with terminal $isTTY and variables $env", ({ isTTY, env, meaning }) => {
  const stream = Object.assign(new EventEmitter(), { isTTY });
  const fake = Object.assign(new EventEmitter(), { env, stdout: stream, stderr: stream });
  const io = processIo(fake as unknown as NodeJS.Process);
  const seen: string[] = [];
  io.onSignal(() => seen.push("stop"));
  io.onReload(() => seen.push("reload"));
  fake.emit("SIGHUP");
  expect(seen).toEqual([meaning]);
});
