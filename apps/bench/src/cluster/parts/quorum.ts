/** A quorum keyspace at R = W = 2 beside a Raft keyspace: their rates, and their pauses in faults. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { QuorumKeyspace } from "@titan/client";
import { fixed, table } from "../../figures.js";
import { type Call, KEYS, measure, observe, pick, repeat, VALUE, worksOf } from "../../load.js";
import { Titan, type TitanNode } from "../servers/titan.js";
import type { Cell, Figures, Part, Stage } from "../stage.js";

const CALLERS = [1, 64, 256];
const FAULT_CALLERS = 4;
const FAULT_MS = 1_500;
/** A slow node alternates between being stopped and running. */
const SLOW = { stoppedMs: 280, runningMs: 20 };
/** Lets the client and the nodes return to a recovered node, so that the next fault hits calls. */
const RECOVERY_MS = 1_500;

type Works = Readonly<Record<string, Call>>;
type Fault = (node: TitanNode) => Promise<void>;

const FAULTS: Readonly<Record<string, Fault>> = {
  async Slow(node) {
    for (let ms = 0; ms < FAULT_MS; ms += SLOW.stoppedMs + SLOW.runningMs) {
      await freeze(node, SLOW.stoppedMs);
      await sleep(SLOW.runningMs);
    }
  },
  Frozen: (node) => freeze(node, FAULT_MS),
  async Killed(node) {
    await node.process.kill();
    await sleep(FAULT_MS);
  },
};

export const quorum: Part = async (stage) => {
  const hasQuorum = (checkout: string) => existsSync(join(checkout, "proto/titan/v1/quorum.proto"));
  if (!stage.settings.checkouts.every(hasQuorum)) return "A checkout has no quorum keyspaces.";
  const titan = await Titan.start(stage);
  await titan.leaders();
  const client = await titan.connect();
  for (const name of ["plain", "causal", "retried"]) {
    await client.admin.createKeyspace(name, { quorum: { r: 2, w: 2 } });
  }
  const raft = worksOf(client);
  const plain = worksOf(client.keyspace("plain"));
  const rates = await measureRates(stage, {
    "Raft put": raft.put,
    "Quorum put with a context": putWithContext(client.quorum("causal")),
    "Quorum put": plain.put,
    "Raft get": raft.get,
    "Quorum get": plain.get,
  });
  const pauses = await measurePauses(stage, titan, {
    "Raft put": raft.put,
    "Quorum put with a context, `retryUnknown`": putWithContext(
      client.quorum("retried", { retryUnknown: true }),
    ),
    "Quorum put, no retry": plain.put,
    "Quorum get": plain.get,
  });
  return `${rates}\n\n${pauses}`;
};

/** Each put passes the context of the key's previous put. */
function putWithContext(keyspace: QuorumKeyspace<Uint8Array>): Call {
  const states = KEYS.map((key) => ({ key, context: "" }));
  return async (sequence) => {
    const state = pick(states, sequence);
    const result = await keyspace.put(state.key, VALUE, { context: state.context });
    state.context = (result.siblings > 1 ? await keyspace.get(state.key) : result).context;
  };
}

async function measureRates(stage: Stage, works: Works): Promise<string> {
  const { ms, rounds } = stage.settings;
  // This writes every key before it is read.
  for (const call of Object.values(works)) await repeat(call, 256, KEYS.length);
  const cells = CALLERS.flatMap((callers) =>
    Object.entries(works).map(
      ([name, call]): Cell => [`${name}, ${callers}`, () => measure(call, callers, ms)],
    ),
  );
  await stage.warmUp(cells);
  await stage.interleave(cells, rounds);
  // The rates of Raft keyspaces have a table of their own, so they appear here only in the ratios.
  const rows = Object.keys(works)
    .filter((name) => name.startsWith("Quorum"))
    .map((name) => [name, ...CALLERS.map((callers) => stage.describe(`${name}, ${callers}`))]);
  const ratios = (quorumWork: string, raftWork: string): string[] =>
    CALLERS.map((callers) => stage.ratio(`${quorumWork}, ${callers}`, `${raftWork}, ${callers}`));
  const head = ["Calls per second (p50 / p99, ms)", ...CALLERS.map((count) => `${count} at once`)];
  return table(head, [
    ...rows,
    ["Put with a context, relative to Raft", ...ratios("Quorum put with a context", "Raft put")],
    ["Get, relative to Raft", ...ratios("Quorum get", "Raft get")],
  ]);
}

/**
 * Measures how long each fault pauses calls. The fault hits the busiest node, while all workloads
 * run at the same time.
 */
async function measurePauses(stage: Stage, titan: Titan, works: Works): Promise<string> {
  const everyWork: Call = (at) => Promise.allSettled(Object.values(works).map((call) => call(at)));
  for (let round = 0; round < Math.min(stage.settings.rounds, stage.settings.trials); round += 1) {
    for (const [name, fault] of Object.entries(FAULTS)) {
      await measure(everyWork, FAULT_CALLERS, RECOVERY_MS);
      const node = await titan.busiestNode();
      const delayedFault = () => sleep(100).then(() => fault(node));
      await stage.sample(name, () => longestCalls(works, delayedFault()));
      if (name === "Killed") node.process.start();
      await node.process.listening();
    }
  }
  const rows = Object.keys(works).map((work) => [
    work,
    ...Object.keys(FAULTS).map(
      (fault) => `${fixed(stage.max(fault, work))} (${stage.sum(fault, `${work}: failed`)})`,
    ),
  ]);
  const faults = Object.keys(FAULTS).map((name) => `${name} node`);
  return table(["Longest pause, ms (failed calls)", ...faults], rows);
}

/** A pause is the duration of one call, or a time in which no call succeeds. */
async function longestCalls(works: Works, fault: Promise<void>): Promise<Figures> {
  const figures: Record<string, number> = {};
  const run = async ([name, call]: [string, Call]): Promise<void> => {
    let longestMs = 0;
    const timed: Call = (sequence) => {
      const startMs = performance.now();
      return call(sequence).finally(() => {
        longestMs = Math.max(longestMs, performance.now() - startMs);
      });
    };
    const { failures, longestGapMs } = await observe(timed, FAULT_CALLERS, () => fault);
    figures[name] = Math.max(longestMs, longestGapMs);
    figures[`${name}: failed`] = failures;
  };
  await Promise.all(Object.entries(works).map(run));
  return figures;
}

async function freeze({ process }: TitanNode, ms: number): Promise<void> {
  process.pause();
  await sleep(ms);
  process.resume();
}
