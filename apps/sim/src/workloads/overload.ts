/**
 * Sends more concurrent calls than a node admits. The node must keep to its limit, and release
 * every slot.
 */
import { Ledger } from "@titan/testkit/history";
import type { SimClient } from "../cluster/sim-client.js";
import { checkOutcomes, incrementsOf } from "./exactly-once.js";
import { scanAll, type Workload } from "./workload.js";

const CALLS_AT_ONCE = 14;
/** Longer than a node works on any call, and longer than it keeps a dead client's connection. */
const DRAIN_WITHIN_MS = 90_000;

export const overload: Workload = (cluster) => {
  const outcomes = new Ledger();
  // The extra quarter is the node's reserve for clients that use less than their share.
  const bound = 1.25 * Number(cluster.scenario.settings.maxConcurrentRequests);
  const inFlight = new Map<string, number>();
  const askNodes = (): void => {
    for (const { id, machine, running } of cluster.nodes) {
      machine.process?.post(async () => {
        const { requestsInFlight = 0 } = (await running?.status().catch(() => undefined)) ?? {};
        inFlight.set(id, requestsInFlight);
        if (requestsInFlight <= bound) return;
        cluster.world.fail("bounded", `${id} has ${requestsInFlight} calls in flight`);
      });
    }
  };
  const increment = async (client: SimClient): Promise<void> => {
    const key = `flood/${client.unique()}`;
    const { outcome } = await client.call(`increment ${key}`, (sdk, options) =>
      sdk.increment(key, 1, options),
    );
    outcomes.add(key, outcome);
  };
  for (const client of cluster.clients) {
    client.repeat(async () => {
      if (!client.random.chance(0.08)) return;
      cluster.world.after(cluster.scenario.latencyMs, askNodes);
      await Promise.all(Array.from({ length: CALLS_AT_ONCE }, () => increment(client)));
    });
  }
  return async (checker) => {
    const found = await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "flood/"));
    checkOutcomes(checker, outcomes, incrementsOf(found));
    const endMs = checker.nowMs + DRAIN_WITHIN_MS;
    do {
      if (checker.nowMs > endMs)
        checker.fail("bounded", `calls did not finish: ${[...inFlight].join(" ")}`);
      inFlight.clear();
      askNodes();
      await checker.process.sleep(500);
    } while (cluster.nodes.some(({ id }) => inFlight.get(id) !== 0));
  };
};
