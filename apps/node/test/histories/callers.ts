/** The clients that the workloads share, with and without `exactlyOnce`. */
import type { TitanClient } from "@titan/client";
import type { TestRandom } from "@titan/testkit/world";
import { fail, say } from "../harness/suite.js";
import type { Trial } from "../harness/trial.js";

export const LONG_TIMEOUT_MS = 120_000;
export const MAX_PAUSE_MS = 200;

export interface Callers {
  readonly random: TestRandom;
  /**
   * The clients without `exactlyOnce`. The first finds the leaders, and each of the others talks to
   * one node.
   */
  readonly plain: readonly TitanClient[];
  readonly pick: (exactlyOnce: boolean) => TitanClient;
}

export function connectCallers(trial: Trial): Callers {
  const connect = (options: { exactlyOnce: boolean; timeoutMs: number }) => [
    trial.connect(options),
    ...trial.connectToEach(options),
  ];
  const plain = connect({ exactlyOnce: false, timeoutMs: 3_000 });
  // These clients retry for longer than the faults last. So few outcomes are unknown, and few
  // losses can be excused.
  const once = connect({ exactlyOnce: true, timeoutMs: LONG_TIMEOUT_MS });
  const { random } = trial;
  return { random, plain, pick: (exactlyOnce) => random.pick(exactlyOnce ? once : plain) };
}

export function report(workload: string, summary: string, findings: readonly string[]): void {
  say(`${workload}: ${summary}`);
  for (const finding of findings) fail(`${workload}: ${finding}`);
}
