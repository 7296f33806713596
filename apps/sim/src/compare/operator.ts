/** What the operator does in an episode. Each build's own `doctor` decides when a restart is safe. */
import { FIRST_SHARD_GROUP } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import type { SimNode } from "../cluster/sim-node.js";
import { runDoctor } from "../progress/doctor.js";
import { type ActionName, faultEndMs } from "./plan.js";
import type { Stage } from "./stage.js";

/** As in `titan doctor --wait`. */
const DOCTOR_POLL_MS = 500;
const STOPPED_MS = 8_000;
const RESTART_MS = 2_000;

/** The nodes that may be stopped, with the one that leads the most shards first. */
function stoppable({ plan, byLeaders }: Stage, victim: SimNode): SimNode[] {
  const { fault, action } = plan;
  const isFaulty = fault.name !== "none" && (action?.atMs ?? 0) < faultEndMs(fault);
  return byLeaders.filter((node) => node !== victim || !isFaulty).reverse();
}

async function restartInTurn({ cluster }: Stage, nodes: SimNode[], downMs: number): Promise<void> {
  const { world, libraries } = cluster;
  const operator = new SimClient(cluster, "operator");
  for (const node of nodes) {
    while (libraries.judgedForRestart(await runDoctor(operator)).counts.problem > 0)
      await world.sleep(DOCTOR_POLL_MS);
    world.note("operator", `stops ${node.id}`);
    await node.restart("stop", () => world.sleep(downMs));
    await cluster.until(() => node.running !== undefined);
  }
}

export const ACTIONS: Record<ActionName, (stage: Stage, victim: SimNode) => Promise<void> | void> =
  {
    stop: (stage, victim) => restartInTurn(stage, stoppable(stage, victim).slice(0, 1), STOPPED_MS),

    "rolling restart": (stage, victim) =>
      restartInTurn(stage, stoppable(stage, victim), RESTART_MS),

    /** Moves a shard's leader to the node of the fault, or away from it if it leads that shard. */
    transfer(stage, victim) {
      const { cluster } = stage;
      const number = cluster.entryOf(victim)?.number ?? 0;
      const shards = cluster.replicas.map?.shards ?? [];
      const shard = shards.findIndex(({ replicas }) => replicas.includes(number));
      const other = shards[shard]?.replicas.find((replica) => replica !== number);
      const leads = victim.raft?.group(FIRST_SHARD_GROUP + shard)?.role === "leader";
      const target = cluster.nodes.find(
        (node) => cluster.entryOf(node)?.number === (leads ? other : number),
      );
      if (target === undefined) return;
      const operator = stage.client("operator");
      cluster.world.note("operator", `transfers shard ${shard} to ${target.id}`);
      operator.run(() =>
        stage.measure(operator, "transfers", () =>
          operator.sdk.admin.transferLeader(shard, target.id),
        ),
      );
    },

    "new node"(stage) {
      stage.locate(stage.cluster.add("join"), 0);
    },
  };
