/** Planned hand-over of leadership under load, compared with etcd's. */
import { setTimeout as sleep } from "node:timers/promises";
import { fixed, table } from "../../figures.js";
import { type Call, KEYS, observe, pick, VALUE } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import type { EtcdKv } from "../servers/etcd-rpc.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const CALLERS = 16;
/** Calls go on before and after each hand-over, so that a gap has two ends. */
const SETTLE_MS = 200;

export const transfer: Part = async (stage) => {
  // With one shard, every call meets the leader that goes.
  const titan = await Titan.start(stage, ["--shards", "1"]);
  const { administration } = titan.first;
  await titan.loadKeys();
  await administration.setBalancer({ paused: true });
  const etcd = await Etcd.start(stage);
  const handOver = async () => {
    const next = titan.nodes.indexOf(pick(await titan.leaders(), 0)) + 1;
    await administration.transferLeader({ shard: 0, nodeId: pick(titan.nodes, next).id });
  };
  const cells: Cell[] = [["Titan", () => underLoad(titan.nodes, handOver)]];
  if (etcd) cells.push(["etcd", () => underLoad(etcd.members, () => etcd.moveLeader())]);
  await stage.interleave(cells, stage.settings.trials);
  const rows = cells.map(([store]) => [
    store,
    stage.sum(store, "calls"),
    fixed(stage.sum(store, "failures")),
    fixed(stage.max(store, "longestGapMs")),
  ]);
  return table(["Store", "Calls", "Failed", "Longest pause, ms"], rows);
};

async function underLoad(nodes: readonly { kv: Pick<EtcdKv, "put"> }[], act: () => Promise<void>) {
  const put: Call = (sequence) => {
    const request = { key: pick(KEYS, sequence % CALLERS), value: VALUE };
    return pick(nodes, sequence).kv.put(request, { signal: AbortSignal.timeout(5_000) });
  };
  const { calls, failures, longestGapMs } = await observe(put, CALLERS, async () => {
    await sleep(SETTLE_MS);
    await act();
    await sleep(SETTLE_MS);
  });
  return { calls, failures, longestGapMs };
}
