/**
 * Runs contended updates of lists, and checks two mirrors of those lists and of keys that are put,
 * deleted and expired.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { attempt } from "../harness/calls.js";
import { scanAll } from "../harness/load.js";
import { fail } from "../harness/suite.js";
import type { Workload } from "../harness/trial.js";
import { type Callers, LONG_TIMEOUT_MS, MAX_PAUSE_MS, report } from "./callers.js";
import { type Append, checkMirror, checkUpdates } from "./checkers.js";

const PREFIX = "mirrored/";
const UPDATERS = 4;
const CHURN_KEYS = 30;
const TTL_MS = 300;

interface List extends Workload {
  readonly key: string;
  readonly appends: readonly Append[];
}

export async function openMirroredLists(callers: Callers): Promise<Workload[]> {
  const plain = createList(callers, false);
  const [roaming, pinned] = callers.plain;
  return [
    plain,
    createList(callers, true),
    await openMirror(callers, "mirror on any node", roaming!, plain),
    await openMirror(callers, "mirror on one node", pinned!, plain),
  ];
}

function createList(callers: Callers, exactlyOnce: boolean): List {
  const key = `${PREFIX}list-${exactlyOnce ? "once" : "plain"}`;
  const appends: Append[] = [];
  let lastId = 0;
  async function append(): Promise<void> {
    lastId += 1;
    const id = lastId;
    const lists = callers.pick(exactlyOnce).view<number[]>({ values: "json" });
    const { outcome, answer } = await attempt(lists.update(key, (ids = []) => [...ids, id]));
    appends.push({ id, outcome, length: answer?.length });
  }
  return {
    key,
    appends,
    steps: Array.from({ length: UPDATERS }, () => append),
    maxPauseMs: MAX_PAUSE_MS,
    async verify() {
      const stored = parseList(await callers.pick(true).get(key));
      const findings = checkUpdates(appends, stored);
      if (stored.length === 0) findings.push("nothing was updated");
      report(`update ${key}`, `${stored.length} of ${appends.length} stored`, findings);
    },
  };
}

async function openMirror(
  callers: Callers,
  name: string,
  client: TitanClient,
  list: List,
): Promise<Workload> {
  const { random } = callers;
  const mirror = await client.mirror({ prefix: PREFIX, timeoutMs: LONG_TIMEOUT_MS, onError: fail });
  const heard = new Map<string, string>();
  mirror.onChange(({ type, key, value }) =>
    type === "put" ? heard.set(key, value) : heard.delete(key),
  );
  const reads: { acknowledged: number; length: number }[] = [];

  async function read(): Promise<void> {
    const acknowledged = list.appends.reduce((most, { length = 0 }) => Math.max(most, length), 0);
    if ((await attempt(mirror.sync())).outcome !== "ok") return;
    reads.push({ acknowledged, length: parseList(mirror.get(list.key)).length });
  }

  async function churn(): Promise<void> {
    const key = `${PREFIX}${random.nextInt(CHURN_KEYS)}`;
    const writer = callers.pick(false);
    const ttlMs = random.chance(0.3) ? TTL_MS : undefined;
    if (random.chance(0.3)) await attempt(writer.delete(key));
    else await attempt(writer.put(key, String(random.nextInt(2 ** 30)), { ttlMs }));
  }

  async function compare(): Promise<string[]> {
    await mirror.sync({ timeoutMs: LONG_TIMEOUT_MS });
    const stored = new Map(await scanAll(callers.pick(true), PREFIX));
    return checkMirror({ contents: mirror, heard, reads }, stored);
  }

  return {
    steps: [read, churn],
    maxPauseMs: MAX_PAUSE_MS,
    async verify() {
      let findings = await compare();
      // The last keys may expire during a comparison. A real difference stays.
      for (let tries = 0; tries < 20 && findings.length > 0; tries += 1) {
        await sleep(TTL_MS);
        findings = await compare();
      }
      report(name, `${reads.length} reads after sync(), ${mirror.size} keys`, findings);
    },
  };
}

function parseList(text = "[]"): number[] {
  return JSON.parse(text) as number[];
}
