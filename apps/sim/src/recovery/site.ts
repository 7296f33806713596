/**
 * Starts the *site*, a second simulated cluster into which the backup is restored, and runs an
 * operator's commands with retries.
 */
import { SimClient } from "../cluster/sim-client.js";
import { SimCluster } from "../cluster/sim-cluster.js";
import { sendLateCopies } from "../transactions/phases.js";
import { checkError } from "./program.js";

const FOUND_WITHIN_MS = 60_000;
const COMMAND_WITHIN_MS = 120_000;
const MAX_ATTEMPTS = 8;

export function foundSite(primary: SimCluster, isStandby: boolean): SimCluster {
  const { scenario, releases, world } = primary;
  const { recovery, splits: _, ...plan } = scenario;
  const { nodes = 1, shards = 1 } = recovery?.site ?? {};
  const settings = { ...plan.settings, shards, ...(isStandby && { standby: true }) };
  const place = { primary, name: "s", subnet: 1 };
  const site = new SimCluster({ ...plan, nodes, settings }, releases, place);
  site.stallRate = world.random.pick([0, 0.1]);
  sendLateCopies(site, ["restore-write"], 0.2);
  site.found();
  return site;
}

export async function awaitSite(site: SimCluster): Promise<void> {
  const isServing = (): boolean => site.nodes.every(({ running }) => running !== undefined);
  if (await site.until(isServing, FOUND_WITHIN_MS)) return;
  site.world.fail("heals", "the second cluster does not serve");
}

/** Turns off the machines permanently. */
export function destroy(nodes: SimCluster["nodes"]): void {
  for (const node of nodes) {
    node.machine.cutPower();
    node.retire();
  }
}

/**
 * Runs a command until it succeeds.
 * @param killWithinMs the first attempt is killed at a random time within this limit; 0 disables that
 */
export async function runCommand(
  cluster: SimCluster,
  name: string,
  main: (operator: SimClient, isRepeated: boolean) => Promise<unknown>,
  killWithinMs = 0,
): Promise<void> {
  const { world } = cluster;
  for (let attempt = 1; ; attempt++) {
    let isDone = false;
    const operator = new SimClient(cluster, `${name}${attempt}`);
    if (attempt > MAX_ATTEMPTS) operator.fail("serves", "it keeps failing");
    const run = async (): Promise<void> => {
      await main(operator, attempt > 1);
      isDone = true;
    };
    operator.run(() => run().catch((error: unknown) => checkError(operator, error)));
    if (attempt === 1 && killWithinMs > 0) {
      world.after(world.random.between(0, killWithinMs), () => {
        if (operator.isBusy) cluster.count(`recovery: ${name} killed`);
        operator.process.kill();
      });
    }
    if (!(await cluster.until(() => !operator.isBusy, COMMAND_WITHIN_MS))) {
      operator.fail("deadlines", "it does not end");
    }
    operator.process.kill();
    if (isDone) return;
  }
}
