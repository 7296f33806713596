/** A router over real shard states without Raft, whose proposals a test can count and fail. */

import { KvError, type KvErrorCode } from "../../src/model/kv/kv-error.js";
import type { WriteCall } from "../../src/routing/replication.js";
import { stampCommand } from "../../src/shard/commands/command-codec.js";
import { readKeys, readPage } from "../../src/shard/shard-reads.js";
import type { ShardReplica } from "../../src/shard/shard-replica.js";
import { FakeCluster, routerOf } from "./fake-cluster.js";
import { MachineFixture } from "./shard-machine.js";

interface Controls {
  /** The requests that the shards received, such as "propose 2" and "scan 0". */
  asked: string[];
  /** The shard that refuses proposals. */
  failing?: number | undefined;
  /** The code that it refuses them with. @default "OVERLOADED" */
  refusal?: KvErrorCode;
  /** The shard that applies proposals and loses their answers. */
  losing?: number | undefined;
  nowMs: number;
}

export async function openMachineRouter() {
  const { map, clock } = new FakeCluster({ nodes: 1, shards: 4 });
  const controls: Controls = { asked: [], nowMs: 0 };
  const replicas = await Promise.all(map.shards.map(({ shard }) => openReplica(shard, controls)));
  const router = routerOf(() => map, { replica: (shard) => replicas[shard] }, clock);
  const scope = { timeoutMs: 5_000 };
  const call: WriteCall = { keyspace: router.keyspace(""), writeId: undefined, limits: scope };
  return { router, call, controls, clock };
}

async function openReplica(shard: number, controls: Controls): Promise<ShardReplica> {
  const fixture = await MachineFixture.open(undefined, { dataFileMaxBytes: 1 << 24 });
  let applied = Promise.resolve<Uint8Array[]>([]);
  return {
    shard,
    isLeader: true,
    leader: 1,
    async propose(command) {
      controls.asked.push(`propose ${shard}`);
      const code = controls.refusal ?? "OVERLOADED";
      if (controls.failing === shard) throw new KvError({ code, message: "refused" });
      stampCommand(command, controls.nowMs);
      applied = applied.then(() => fixture.runBytes([command]));
      const [answer] = await applied;
      if (controls.losing !== shard) return answer!;
      throw new KvError({ code, message: "the answer was lost", outcome: "unknown" });
    },
    refusalOfSession: (sessionId) => fixture.machine.refusalOfSession(sessionId),
    scan(range, page) {
      controls.asked.push(`scan ${shard}`);
      return readPage(fixture.machine, range, page, () => Promise.resolve(), controls.nowMs);
    },
    read: async (keyspace, keys) => readKeys(fixture.machine, keyspace, keys, controls.nowMs),
    inspect: unused,
    validate: unused,
    isLocked: () => false,
    preparedParts: () => [],
    changes: unused,
  };
}

function unused(): never {
  throw new Error("this router only writes, reads and scans");
}
