/** The measurements of three hosts in one process. Each takes a process of its own. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RaftGroup } from "@titan/raft";
import { measure } from "../load.js";
import { serve } from "../servers/processes.js";
import type { Figures } from "../stage.js";
import { sendSnapshot } from "./raft-snapshot.js";
import { FOUNDERS, openGroup, type Place, startTrio, Tally, until } from "./raft-trio.js";

const [SMALL, LARGE] = [new Uint8Array(16), new Uint8Array(128)];

const PHASES = {
  memory: calling("memory", (group) => group.propose(SMALL)),
  reads: calling("memory", (group) => group.readIndex()),
  disk: calling("disk", (group) => group.propose(LARGE)),
  groups: idleGroups,
  snapshot: sendSnapshot,
};

export type Phase = keyof typeof PHASES;

export async function startPhases(place: Place) {
  return ({ phase, size }: { phase: Phase; size: number }): Promise<Figures> =>
    PHASES[phase](place, size);
}

function calling(logIn: "memory" | "disk", call: (group: RaftGroup) => Promise<unknown>) {
  return async (place: Place, callers: number) => {
    const group = await openGroup(await startTrio(place, logIn));
    await measure(() => call(group), callers, 1_000, 16);
    const before = cpuSeconds();
    const measured = await measure(() => call(group), callers, 3_000, 16);
    return { ...measured, perCpuSecond: measured.calls / (cpuSeconds() - before) };
  };
}

async function idleGroups(place: Place, count: number) {
  const hosts = await startTrio(place, "memory");
  const heapBefore = heapBytes();
  const startedAt = performance.now();
  for (const host of hosts) {
    for (let group = 1; group <= count; group += 1) {
      await host.openGroup({ group, stateMachine: new Tally(), founders: FOUNDERS });
    }
  }
  for (const host of hosts) {
    for (const group of host.groups()) if (group.id % 3 === host.nodeId % 3) group.campaign();
  }
  const sum = (figure: "leads" | "sleepingGroups"): number =>
    hosts.reduce((total, host) => total + host.status()[figure], 0);
  await until(() => sum("leads") >= count);
  const ms = performance.now() - startedAt;
  const heapPerGroup = (heapBytes() - heapBefore) / count / hosts.length;
  if (count > 1_000) return { ms, heapPerGroup };
  const awakePercent = await percentOfCore();
  await until(() => sum("sleepingGroups") >= hosts.length * count, 100);
  return { ms, heapPerGroup, awakePercent, asleepPercent: await percentOfCore() };
}

async function percentOfCore(): Promise<number> {
  await sleep(1_000);
  const before = cpuSeconds();
  await sleep(5_000);
  return ((cpuSeconds() - before) / 5) * 100;
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

function heapBytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}

serve(startPhases);
