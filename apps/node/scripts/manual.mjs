/**
 * Runs the `sh` blocks of a manual in their order: `node scripts/manual.mjs cluster|operating`.
 * It needs a build, and Linux, where all of 127.0.0.0/8 is there.
 *
 * Comments in the blocks say what happens beside the commands; see `STEPS`. A command that the
 * text names has to stand in one of the blocks, too.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  allServing,
  endNode,
  fail,
  NETWORK,
  ROOT,
  SERVING,
  start,
  startInBackground,
  startNode,
  stop,
  stopBackground,
  stopNodes,
  untilSaid,
} from "./manual-machines.mjs";
import { prepareRunbooks } from "./manual-runbooks.mjs";

/** In the place of the default, where the reader's own cluster may be. */
const OWN_MACHINE = `--grpc-addr ${NETWORK}100:7420`;
const STEP_MS = 600_000;

const name = process.argv[2];
if (name !== "cluster" && name !== "operating") fail("usage: manual.mjs cluster|operating");
/** The variables and functions of the operator's shell, and of the shells that start nodes. */
const profile = [];
const nodeProfile = [];
const {
  events = [],
  outcomes = new Map(),
  skipped = new Map(),
} = name === "operating" ? prepareRunbooks(nodeProfile, profile) : {};
let machine = "here";
let trials = 0;

async function goTo(place, signal) {
  machine = place;
  if (signal !== undefined) await endNode(place, signal);
}

async function run(command, status = "0", words = "") {
  await allServing();
  const output = await start(command, { profile, expected: Number(status) }).ended;
  if (output !== "") console.log(output.trimEnd());
  if (!output.includes(words)) fail(`that does not say: ${words}`);
}

/** A server gets a folder of its own, and none of the operator's variables. */
async function interrupt(command, words, expected) {
  trials += 1;
  const place = command.startsWith("titan-node") ? { machine: `trial-${trials}` } : { profile };
  const one = start(`exec ${command}`, place);
  await untilSaid(one, words);
  await stop(one, "SIGINT", expected);
}

/** What a line may be. The first that matches is called with its groups. */
const STEPS = [
  ...events,
  [/^# on ([\d.]+)(?:$|, once (SIGTERM) has stopped the node)/, goTo],
  [/^# the node on (\S+) ends by itself/, endNode],
  [/^(export .*)# on every machine$/, (line) => nodeProfile.push(line)],
  [/^((?:export|unset|\w+\(\)) .*)$/s, (line) => profile.push(line)],
  [/^(titan-node .*)# until Ctrl-C$/, (command) => interrupt(command + OWN_MACHINE, SERVING, 0)],
  [/^(titan .*)# until Ctrl-C$/, (command) => interrupt(command, /\bn1\b/, 130)],
  [/^(titan .*) &$/, (command) => startInBackground(command, profile)],
  [/^(titan-node .*)$/s, (command) => startNode(machine, command, nodeProfile)],
  [/^([^#]+)(?:# (?:exits with (\d+):|prints) (.+))?$/, run],
];

/** A line that is indented or closes a function continues the one before. */
function linesOf(text) {
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```$/gms)];
  return blocks.flatMap(([, code]) => code.trim().split(/\n(?![ }])/));
}

async function inTime(title, work) {
  console.log(`[${process.uptime().toFixed(0)} s] ${title}`);
  const late = setTimeout(() => fail("that does not end"), STEP_MS);
  await Promise.resolve(work()).catch(fail);
  clearTimeout(late);
}

/** The upgrade page has one procedure. Its other sections list changes, and only mention commands. */
function proceduresOf(page) {
  const text = readFileSync(join(ROOT, "docs/operate", `${page}.md`), "utf8");
  if (page !== "upgrade") return text;
  const parts = text.split(/^(?=## )/m);
  return parts.filter((part) => linesOf(part).length > 0).join("");
}

const manual = (name === "cluster" ? ["cluster"] : ["runbooks", "upgrade"])
  .map(proceduresOf)
  .join("\n")
  .replaceAll("10.0.0.", NETWORK);
const commands = new Set(linesOf(manual).map((line) => line.replace(/ +#.*/, "")));
for (const [, named] of manual.matchAll(/`(titan(?:-node)?\s[^`]+)`/g)) {
  if (!commands.has(named.replace(/\s+/g, " "))) fail(`no block of the manual runs: ${named}`);
}
const sections = new Map(manual.split(/^##+ /m).map((text) => [text.split("\n")[0], text]));
for (const title of outcomes.keys()) if (!sections.has(title)) fail(`no section is named ${title}`);
for (const [title, text] of sections) {
  if (skipped.has(title)) continue;
  for (const line of linesOf(text)) {
    const [form, step] = STEPS.find(([one]) => one.test(line)) ?? fail(`no known step: ${line}`);
    await inTime(`$ ${line}`, () => step(...form.exec(line).slice(1)));
  }
  if (outcomes.has(title)) await inTime(`checking "${title}"`, outcomes.get(title));
}
await inTime("stopping", () => stopBackground().then(stopNodes));
for (const [title, why] of skipped) console.log(`::warning::SKIPPED "${title}": ${why}`);
console.log(`Every ${skipped.size > 0 ? "other " : ""}command of the manual did what it says.`);
process.exit(0);
