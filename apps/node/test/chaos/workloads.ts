import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import {
  type Action,
  type Answer,
  checkHistory,
  History,
  Ledger,
  performAction,
  renderCounterexample,
} from "@titan/testkit/history";
import type { TestRandom } from "@titan/testkit/world";
import { attempt } from "../harness/calls.js";
import { assertLedger, scanAll } from "../harness/load.js";
import { fail, say } from "../harness/suite.js";
import type { Workload } from "../harness/trial.js";

/** The longest pause between calls. Pauses keep histories short enough to check. */
const MAX_PAUSE_MS = 30;
/** Added after a failed call, so that a dead node is not asked as fast as it can refuse. */
const MAX_FAILURE_PAUSE_MS = 70;
const COUNTERS = ["counter-0", "counter-1"];
const GET = { kind: "get" } as const;
const STALE = { consistency: "stale", timeoutMs: 1_000 } as const;

function choose(
  random: TestRandom,
  key: string,
  value: string,
  expected: string | undefined,
): Action {
  if (COUNTERS.includes(key)) return random.pick([GET, { kind: "increment", delta: 1 }]);
  const chance = random.nextInt(100);
  if (chance < 45) return GET;
  if (chance < 70) return { kind: "put", value };
  if (chance < 78) return { kind: "delete" };
  return { kind: "cas", expected, value: random.chance(0.9) ? value : undefined };
}

/**
 * Callers get, put, delete, swap and count on few keys, and the history must be linearizable.
 * @param staleReaders if given, they serve the gets, and the history must not be linearizable
 */
export function registers(
  clients: readonly TitanClient[],
  random: TestRandom,
  size: { readonly clients: number; readonly keys: number },
  staleReaders?: readonly TitanClient[],
): Workload {
  const history = new History();
  const keys = Array.from({ length: size.keys }, (_, at) => `key-${at}`);
  const perform = async (key: string, action: Action): Promise<Answer> =>
    action === GET && staleReaders !== undefined
      ? { value: await random.pick(staleReaders).get(key, STALE) }
      : performAction(random.pick(clients), key, action, {});
  const stepOf = (name: string) => {
    const seen = new Map<string, string | undefined>();
    return async (round: number): Promise<void> => {
      const key = random.pick(random.chance(0.1) ? COUNTERS : keys);
      const action = choose(random, key, `${name}-${round}`, seen.get(key));
      const call = history.invoke(name, key, action);
      const { outcome, answer } = await attempt(perform(key, action));
      if (answer === undefined) {
        call[outcome === "unknown" ? "unknown" : "notApplied"]();
        return sleep(random.nextInt(MAX_FAILURE_PAUSE_MS));
      }
      call.answered(answer);
      seen.set(key, (answer.current ?? { ...action, ...answer }).value);
    };
  };
  return {
    steps: Array.from({ length: size.clients }, (_, at) => stepOf(`c${at}`)),
    maxPauseMs: MAX_PAUSE_MS,
    async verify() {
      for (const [at, client] of clients.entries()) {
        for (const key of [...keys, ...COUNTERS]) {
          const call = history.invoke(`final-${at}`, key, GET);
          call.answered(await performAction(client, key, GET, { timeoutMs: 30_000 }));
        }
      }
      const { operations, violations, undecided } = checkHistory(history.operations());
      say(`${operations} operations checked`);
      const report = staleReaders === undefined ? fail : say;
      for (const violation of violations) report(renderCounterexample(violation));
      for (const key of undecided) report(`the history of ${key} has too many possibilities`);
      if (staleReaders && violations.length === 0) fail("stale reads were not detected");
    },
  };
}

/** Keys that are written once each, so that no later write can hide a loss. */
export function uniqueKeys(clients: readonly TitanClient[], random: TestRandom): Workload {
  const ledger = new Ledger();
  const write = async (round: number): Promise<void> => {
    const { outcome } = await attempt(random.pick(clients).put(`once-${round}`, "there"));
    ledger.record(`once-${round}`, "there", outcome);
  };
  return {
    steps: [write],
    maxPauseMs: MAX_PAUSE_MS,
    async verify() {
      say(`${ledger.acknowledged().length} keys written once`);
      assertLedger(ledger, await scanAll(clients[0]!, "once-"), "the cluster");
    },
  };
}
