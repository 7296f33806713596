/** Contended updates of lists, and two mirrors of these and of keys that come and go. */
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { type Append, judgeMirror, judgeUpdates } from "./judges.js";
import { type Callers, countOutcomes, PATIENT_MS, type Workload } from "./workload.js";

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
  const [roaming, pinned] = callers.clients(false);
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
    const { outcome, result } = await callers.attempt(
      lists.update(key, (ids = []) => [...ids, id]),
    );
    appends.push({ id, outcome, length: result?.length });
  }
  return {
    name: `update ${key}`,
    key,
    appends,
    steps: Array.from({ length: UPDATERS }, () => append),
    async judge() {
      const stored = parseList(await callers.pick(true).get(key));
      const findings = judgeUpdates(appends, stored);
      if (stored.length === 0) findings.push("nothing was updated");
      return { summary: countOutcomes(appends), findings };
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
  const onError = (error: unknown): void => void callers.unexpected.add(String(error));
  const mirror = await client.mirror({ prefix: PREFIX, timeoutMs: PATIENT_MS, onError });
  const heard = new Map<string, string>();
  mirror.onChange(({ type, key, value }) =>
    type === "put" ? heard.set(key, value) : heard.delete(key),
  );
  const reads: { acknowledged: number; length: number }[] = [];

  async function read(): Promise<void> {
    const acknowledged = list.appends.reduce((most, { length = 0 }) => Math.max(most, length), 0);
    if ((await callers.attempt(mirror.sync())).outcome !== "applied") return;
    reads.push({ acknowledged, length: parseList(mirror.get(list.key)).length });
  }

  async function churn(): Promise<void> {
    const key = `${PREFIX}${random.nextInt(CHURN_KEYS)}`;
    const writer = callers.pick(false);
    const ttlMs = random.isChance(30) ? TTL_MS : undefined;
    if (random.isChance(30)) await callers.attempt(writer.delete(key));
    else await callers.attempt(writer.put(key, String(random.nextInt(2 ** 30)), { ttlMs }));
  }

  async function compare(): Promise<string[]> {
    await mirror.sync({ timeoutMs: PATIENT_MS });
    const stored = await callers.read(PREFIX);
    return judgeMirror({ contents: mirror, heard, reads }, stored);
  }

  return {
    name,
    steps: [read, churn],
    async judge() {
      let findings = await compare();
      // The last keys may expire during a comparison. A real difference stays.
      for (let tries = 0; tries < 20 && findings.length > 0; tries += 1) {
        await sleep(TTL_MS);
        findings = await compare();
      }
      return { summary: `${reads.length} reads after sync(), ${mirror.size} keys`, findings };
    },
  };
}

function parseList(text = "[]"): number[] {
  return JSON.parse(text) as number[];
}
