/**
 * Measures the time from `kill -9` of a node until every shard accepts a write again, and compares
 * it with etcd.
 */
import { fixed, table } from "../../figures.js";
import { pick, untilAnswered, VALUE } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

export const failover: Part = async (stage) => {
  const titan = await Titan.start(stage);
  const keys = await titan.keyOfEachShard();
  const etcd = await Etcd.start(stage);
  const cells: Cell[] = [["Titan", () => killTitan(titan, keys)]];
  if (etcd !== undefined) cells.push(["etcd", () => killEtcd(etcd)]);
  await stage.interleave(cells, stage.settings.trials);
  const rows = cells.map(([store]) => [
    store,
    fixed(stage.median(store, "ms")),
    fixed(stage.max(store, "ms")),
  ]);
  return table(["Store", "Median, ms", "Worst, ms"], rows);
};

async function killTitan(titan: Titan, keys: readonly Buffer[]) {
  const victim = await titan.busiestNode();
  const others = titan.nodes.filter((node) => node !== victim);
  const killedAt = performance.now();
  const killed = victim.process.kill();
  const put = (key: Buffer, at: number) =>
    untilAnswered((limit, tries) => pick(others, at + tries).kv.put({ key, value: VALUE }, limit));
  await Promise.all(keys.map(put));
  const ms = performance.now() - killedAt;
  await killed;
  victim.process.start();
  await victim.process.listening();
  return { ms };
}

async function killEtcd(etcd: Etcd) {
  const victim = await etcd.leader();
  const others = etcd.members.filter((member) => member !== victim);
  const killedAt = performance.now();
  const killed = etcd.killMember(victim.name);
  const request = { key: VALUE, value: VALUE };
  await untilAnswered((limit, tries) => pick(others, tries).kv.put(request, limit));
  const ms = performance.now() - killedAt;
  await killed;
  etcd.startMember(victim.name);
  await etcd.untilServing();
  return { ms };
}
