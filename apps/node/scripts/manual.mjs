/**
 * Runs the commands of docs/cluster.md, from founding a cluster to replacing a dead node, in their order. The machines of
 * the manual are loopback addresses, each with a folder of its own. After a build; on Linux, where all of 127.0.0.0/8 is there.
 *
 * Comments in the manual's `sh` blocks say what happens beside the commands; see `STEPS`. A command that its text names has
 * to stand in one of the blocks, too.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const ROOT = join(import.meta.dirname, "..", "..", "..");
const MANUAL = join(ROOT, "docs", "cluster.md");

const folder = mkdtempSync(join(tmpdir(), "titan-manual-"));
const environment = { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}` };
symlinkSync(join(ROOT, "apps", "node", "bin", "titan-node.js"), join(folder, "titan-node"));
symlinkSync(join(ROOT, "apps", "cli", "bin", "titan.js"), join(folder, "titan"));

/** In the place of the default, where the reader's own cluster may be. */
const OWN_MACHINE = "--grpc-addr 127.0.77.100:7420";
const SERVING = /"msg":"serving"|nodes serves/;
const STEP_MS = 600_000;

/** The node that runs on each machine. */
const nodes = new Map();
const running = new Set();
let machine = "here";
process.once("exit", () => {
  for (const { child } of running) child.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => fail(signal));

/** The manual is wrong, or Titan is. */
function fail(why) {
  console.error(why);
  for (const { command, output } of running) console.error(`${command}: ${output.slice(-1500)}`);
  process.exit(1);
}

/** Starts a process, which has to end as its `expected` says. */
function start(command, cwd = mkdtempSync(join(folder, "run-"))) {
  mkdirSync(cwd, { recursive: true });
  const child = spawn("sh", ["-c", `exec ${command}`], { cwd, env: environment });
  const one = { command, child, output: "", expected: 0 };
  running.add(one);
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      one.output += chunk;
    });
  }
  one.ended = once(child, "close").then(([status, signal]) => {
    if ((signal ?? status) !== one.expected) fail(`${command} ended with ${signal ?? status}`);
    running.delete(one);
  });
  return one;
}

async function untilSaid(one, words) {
  while (!words.test(one.output)) {
    if (!running.has(one)) fail(`${one.command} ended too early:\n${one.output}`);
    await sleep(50);
  }
}

function stop(one, signal, expected = 0) {
  if (!running.has(one)) fail(`${one.command} ended too early:\n${one.output}`);
  one.expected = expected;
  one.child.kill(signal);
  return one.ended;
}

/** Whoever reads the manual goes on once the nodes are up. */
function allServing() {
  return Promise.all([...nodes.values()].map((node) => untilSaid(node, SERVING)));
}

/** @param signal none to wait until it ends by itself */
async function endNode(place, signal, expected) {
  await allServing();
  const node = nodes.get(place);
  nodes.delete(place);
  await (signal === undefined ? node.ended : stop(node, signal, expected));
}

async function goTo(place, signal) {
  machine = place;
  if (signal !== undefined) await endNode(place, signal);
}

function startNode(command) {
  if (nodes.has(machine)) fail(`a node runs on ${machine} already`);
  nodes.set(machine, start(command, join(folder, machine)));
}

async function run(command) {
  await allServing();
  await start(command).ended;
}

async function interrupt(command, words, expected) {
  const one = start(command);
  await untilSaid(one, words);
  await stop(one, "SIGINT", expected);
}

/** What a line may be. The first that matches is called with its groups. */
const STEPS = [
  [/^# on ([\d.]+)(?:, once (SIGTERM) has stopped the node)?$/, goTo],
  [/^# the node on (\S+) ends by itself/, endNode],
  [/^# the node on (\S+) has died$/, (place) => endNode(place, "SIGKILL", "SIGKILL")],
  [/^export (\w+)=(\S+)$/, (name, value) => Object.assign(environment, { [name]: value })],
  [/^(titan-node .*)# until Ctrl-C$/, (command) => interrupt(command + OWN_MACHINE, SERVING, 0)],
  [/^(titan .*)# until Ctrl-C$/, (command) => interrupt(command, /\bn1\b/, 130)],
  [/^(titan-node .*)$/, startNode],
  [/^(titan .*)$/, run],
];

const manual = readFileSync(MANUAL, "utf8").replaceAll("10.0.0.", "127.0.77.");
const blocks = [...manual.matchAll(/^```sh\n(.*?)^```$/gms)];
const lines = blocks.flatMap(([, code]) => code.trim().split("\n"));
const commands = new Set(lines.map((line) => line.replace(/ +#.*/, "")));
for (const [, named] of manual.matchAll(/`(titan(?:-node)?\s[^`]+)`/g)) {
  if (!commands.has(named.replace(/\s+/g, " "))) fail(`no block of the manual runs: ${named}`);
}
for (const line of lines) {
  console.log(`$ ${line}`);
  const [form, step] = STEPS.find(([one]) => one.test(line)) ?? fail("that is no known step");
  const late = setTimeout(() => fail("that does not end"), STEP_MS);
  await step(...form.exec(line).slice(1));
  clearTimeout(late);
}
await Promise.all([...nodes.values()].map((node) => stop(node, "SIGTERM")));
console.log("Every command of the manual did what it says.");
process.exit(0);
