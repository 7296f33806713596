/** The machines of the manuals: loopback addresses, each with a folder and at most one node. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

export const ROOT = join(import.meta.dirname, "..", "..", "..");
export const NETWORK = "127.0.77.";
export const SERVING = /"msg":"serving"|nodes is running/;
/** The operator's working directory. The folders of the machines are in it. */
export const folder = mkdtempSync(join(tmpdir(), "titan-manual-"));
/** The node that runs on each machine. */
export const nodes = new Map();

const running = new Set();
const background = [];
const mounts = [];
const env = { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}`, no_proxy: "*" };
env.XDG_STATE_HOME = join(folder, ".state");
const LOCAL_SCP = `#!/bin/bash
target=\${!#}
mkdir -p "\${target%%:*}" && cp "\${@:1:$#-1}" "\${target/://}"
`;
writeFileSync(join(folder, "scp"), LOCAL_SCP, { mode: 0o755 });
symlinkSync(join(ROOT, "apps", "node", "bin", "titan-node.js"), join(folder, "titan-node"));
symlinkSync(join(ROOT, "apps", "cli", "bin", "titan.js"), join(folder, "titan"));

process.once("exit", () => {
  for (const { child } of running) {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid, "SIGKILL");
  }
  for (const path of mounts) spawnSync("umount", ["--lazy", path]);
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
});
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => fail(signal));

/** The manual is wrong, or Titan is. */
export function fail(why) {
  for (const { command, output } of running) console.error(`${command}: ${output.slice(-1500)}`);
  console.error(why);
  process.exit(1);
}

/** Gives a machine a small disk of its own. @returns whether that is allowed here */
export function mountDisk(machine, bytes) {
  const path = join(folder, machine);
  mkdirSync(path);
  const { status } = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${bytes}`, "tmpfs", path]);
  if (status === 0) mounts.push(path);
  return status === 0;
}

/** Starts a shell command after the lines of `profile`. It has to end as `expected`. */
export function start(command, { machine = "", profile = [], expected = 0 } = {}) {
  const cwd = join(folder, machine);
  mkdirSync(cwd, { recursive: true });
  const child = spawn("sh", ["-ec", [...profile, command].join("\n")], {
    cwd,
    env,
    detached: true,
  });
  const one = { command, child, output: "", expected };
  running.add(one);
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      one.output += chunk;
    });
  }
  one.ended = once(child, "close").then(([status, signal]) => {
    if ((signal ?? status) !== one.expected) fail(`${command} ended with ${signal ?? status}`);
    running.delete(one);
    return one.output;
  });
  return one;
}

/** Has no limit of its own, because each step of a manual has one. */
export async function until(isSo) {
  while (!(await isSo())) await sleep(100);
}

export function untilSaid(one, words) {
  return until(() => {
    if (words.test(one.output)) return true;
    if (!running.has(one)) fail(`${one.command} ended too early:\n${one.output}`);
    return false;
  });
}

export function stop(one, signal, expected = 0) {
  if (!running.has(one)) fail(`${one.command} ended too early:\n${one.output}`);
  one.expected = expected;
  one.child.kill(signal);
  return one.ended;
}

export function startNode(machine, command, profile) {
  if (nodes.has(machine)) fail(`a node runs on ${machine} already`);
  nodes.set(machine, start(`exec ${command}`, { machine, profile }));
}

/** A command that ends in `&`. It has to run until {@link stopBackground}. */
export async function startInBackground(command, profile) {
  await allServing();
  background.push(start(`exec ${command}`, { profile }));
}

export function stopBackground() {
  return Promise.all(background.splice(0).map((one) => stop(one, "SIGKILL", "SIGKILL")));
}

/** Whoever reads the manual goes on once the nodes are up. */
export function allServing() {
  return Promise.all([...nodes.values()].map((node) => untilSaid(node, SERVING)));
}

/** @param signal none to wait until it ends by itself */
export async function endNode(machine, signal) {
  const node = nodes.get(machine);
  nodes.delete(machine);
  if (signal === undefined) return node.ended;
  await untilSaid(node, SERVING);
  return stop(node, signal, signal === "SIGKILL" ? signal : 0);
}

export function stopNodes() {
  return Promise.all([...nodes.keys()].map((machine) => endNode(machine, "SIGTERM")));
}
