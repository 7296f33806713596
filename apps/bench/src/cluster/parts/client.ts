/** The SDK, pipelined and not, compared with etcd from Node and from Go, and Redis. */
import { fixed, table } from "../../figures.js";
import { loadsOf, measure, type Store, worksOf } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { connectEtcd3, startRedis } from "../servers/npm-clients.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const LOADS = [...loadsOf(["put", "get"], [1, 64, 1024]), ...loadsOf(["mix"], [64])];
const WITHOUT_IDS = "Without write IDs";

export const client: Part = async (stage) => {
  const titan = await Titan.start(stage);
  await titan.loadKeys();
  const stores = new Map<string, Store>([
    ["Titan", await titan.connect()],
    [WITHOUT_IDS, await titan.connect({ exactlyOnce: false })],
    ["Not pipelined", await titan.connect({ pipelining: false })],
  ]);
  const etcd = await Etcd.start(stage);
  if (etcd !== undefined) {
    const { kv } = await etcd.leader();
    const put: Store["put"] = (key, value) => kv.put({ key, value });
    stores.set("etcd, unary", { put, get: (key) => kv.range({ key }) });
    stores.set("etcd, etcd3", connectEtcd3(stage, etcd.addresses));
    const redis = await startRedis(stage);
    if (redis !== undefined) stores.set("Redis", redis);
  }
  const { ms } = stage.settings;
  const cells = LOADS.flatMap(({ work, callers, name }) => {
    const measured = [...stores].filter(([store]) => work !== "get" || store !== WITHOUT_IDS);
    const row = measured.map(
      ([store, calls]): Cell => [
        `${name}, ${store}`,
        () => measure(worksOf(calls)[work], callers, ms),
      ],
    );
    if (etcd === undefined || work === "mix") return row;
    return [[`${name}, etcd, Go`, () => etcd.measure(work, callers, ms)] as const, ...row];
  });
  await stage.warmUp(cells);
  await stage.interleave(cells);

  const columns = [...stores.keys(), "etcd, Go"];
  const rows = LOADS.map(({ work, callers, name }) => {
    const ratio = (...peers: string[]): string => {
      const best = Math.max(...peers.map((peer) => stage.median(`${name}, ${peer}`)));
      return fixed(stage.median(`${name}, Titan`) / best, 2);
    };
    const ratios = [ratio("etcd, unary", "etcd, etcd3"), ratio("etcd, Go"), ratio("Redis")];
    const figures = columns.map((store) => stage.describe(`${name}, ${store}`));
    return [work, callers, ...figures, ...ratios];
  });
  const ratioColumns = ["Titan ÷ etcd from Node", "Titan ÷ etcd from Go", "Titan ÷ Redis"];
  return table(["Workload", "Callers", ...columns, ...ratioColumns], rows);
};
