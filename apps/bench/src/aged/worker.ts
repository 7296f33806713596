/** Runs one step on one store, and prints its figures. */
import { randomBytes, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Location } from "../everyday/stores.js";
import { OPENERS, type Store } from "./stores.js";

export interface Job extends Location {
  readonly store: keyof typeof OPENERS;
  readonly step: "load" | "age" | "open";
  /** The number of keys that `age` creates and deletes. */
  readonly keys: number;
}

export interface Figures {
  readonly mergeRatio?: number | undefined;
  readonly cpuMs?: number;
  readonly peakMebibytes?: number;
}

const BATCH = 1_000;
const LASTING_KEYS = 12_000;
const LASTING_VALUE_BYTES = 1_000;
/** Lets each store finish its background work. */
const REST_MS = 20_000;
const WITHOUT_BACKGROUND_WORK = ["lmdb", "node:sqlite"];

async function load(store: Store): Promise<Figures> {
  for (let first = 0; first < LASTING_KEYS; first += BATCH) {
    const entries = Array.from({ length: BATCH }, (_, at) => ({
      key: `lasting:${first + at}`,
      value: randomBytes(LASTING_VALUE_BYTES / 2).toString("hex"),
    }));
    await store.putAll(entries);
  }
  return {};
}

async function age(store: Store, { keys, store: name }: Job): Promise<Figures> {
  for (let done = 0; done < keys; done += BATCH) {
    const sessions = Array.from({ length: BATCH }, () => `session:${randomUUID()}`);
    await store.putAll(sessions.map((key) => ({ key, value: "signed in" })));
    await store.deleteAll(sessions);
    await sleep(0);
  }
  if (!WITHOUT_BACKGROUND_WORK.includes(name)) await sleep(REST_MS);
  return { mergeRatio: store.mergeRatio?.() };
}

/** The figures are those of the whole process, up to its first read. */
async function open(store: Store): Promise<Figures> {
  const value = await store.get(`lasting:${LASTING_KEYS / 2}`);
  if (value?.length !== LASTING_VALUE_BYTES) throw new Error("a lasting key is missing");
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  return { cpuMs: (userCPUTime + systemCPUTime) / 1_000, peakMebibytes: maxRSS / 1_024 };
}

const job = JSON.parse(process.argv[2] ?? "") as Job;
const store = await OPENERS[job.store](job);
const figures = await { load, age, open }[job.step](store, job);
await store.close();
console.log(JSON.stringify(figures));
