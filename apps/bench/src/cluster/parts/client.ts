/** The SDK, pipelined and not, beside etcd from Node and from Go, and Redis. */
import { table, withGoal } from "../../figures.js";
import { measure, type Store, warmUp, worksOf } from "../load.js";
import { Etcd } from "../servers/etcd.js";
import { connectEtcd3, startRedis } from "../servers/npm-clients.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const LOADS = (["put", "get", "mix"] as const).flatMap((work) =>
  [1, 64, 256, 1024].map((callers) => ({ work, callers, name: `${work} ${callers}` })),
);
const WARM_UP_MS = 20_000;

/** Ratios to etcd from Node, to etcd from Go, and to Redis. */
const GOALS: Readonly<Record<string, { node?: number; go?: number; redis?: number }>> = {
  "put 1": { node: 1, go: 1.2 },
  "put 64": { node: 3, go: 2 },
  "put 256": { node: 6, go: 3, redis: 0.35 },
  "put 1024": { node: 10, go: 4 },
  "get 1": { go: 2 },
  "get 64": { node: 6 },
  "get 256": { node: 12, go: 6 },
  "mix 256": { node: 10 },
};

export const client: Part = async (stage) => {
  const titan = await Titan.start(stage);
  await titan.loadKeys();
  const stores = new Map<string, Store>([
    ["Titan", await titan.connect()],
    ["exactlyOnce", await titan.connect({ exactlyOnce: true })],
    ["not pipelined", await titan.connect({ pipelining: false })],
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
  for (const store of stores.values()) await warmUp(store, WARM_UP_MS);
  const { ms } = stage.settings;
  const cells = LOADS.flatMap(({ work, callers, name }) => {
    const row = [...stores].map(
      ([store, calls]): Cell => [
        `${name}, ${store}`,
        () => measure(worksOf(calls)[work], callers, ms),
      ],
    );
    if (etcd === undefined || work === "mix") return row;
    return [[`${name}, etcd, Go`, () => etcd.measure(work, callers, ms)] as const, ...row];
  });
  await stage.interleave(cells);

  const columns = [...stores.keys(), "etcd, Go"];
  const rows = LOADS.map(({ work, callers, name }) => {
    const by = (goal: number | undefined, ...peers: string[]): string => {
      const best = Math.max(...peers.map((peer) => stage.median(`${name}, ${peer}`)));
      return withGoal(stage.median(`${name}, Titan`) / best, 2, "≥", goal);
    };
    const { node, go, redis } = GOALS[name] ?? {};
    const [byGo, byRedis] = [by(go, "etcd, Go"), by(redis, "Redis")];
    stage.headlines.set(`${work}, ${callers} at once, by etcd's Go client`, byGo);
    stage.headlines.set(`${work}, ${callers} at once, by one Redis`, byRedis);
    const figures = columns.map((store) => stage.describe(`${name}, ${store}`));
    return [work, callers, ...figures, by(node, "etcd, unary", "etcd, etcd3"), byGo, byRedis];
  });
  return `## The SDK beside etcd and Redis

\`@titan/client\` with its defaults, with \`exactlyOnce\`, and without pipelining. One call in 20 of a mix is a put.
etcd is asked by nice-grpc at its leader, by the npm package etcd3, and by its own Go client.
Redis is one server without a replica, with \`appendfsync always\`, asked by ioredis with autopipelining.
Each client from Node first makes calls for ${WARM_UP_MS / 1_000} s, so that V8 has optimised it and Titan's nodes.

${table(["work", "callers", ...columns, "by etcd from Node", "by etcd from Go", "by Redis"], rows)}`;
};
