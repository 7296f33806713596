/** Plain gRPC calls without the SDK: Titan, etcd, and a server that only echoes. */
import { KvServiceDefinition } from "@titan/proto";
import { createChannel, createClient } from "nice-grpc";
import { table } from "../../figures.js";
import { type Call, KEYS, loadsOf, measure, pick, VALUE } from "../../load.js";
import { startWorker } from "../../processes.js";
import { Etcd } from "../servers/etcd.js";
import type { EtcdKv } from "../servers/etcd-rpc.js";
import { Titan, type TitanNode } from "../servers/titan.js";
import type { Cell, Part, Stage } from "../stage.js";
import type { startEcho } from "../workers/echo.js";

const LOADS = loadsOf(["put", "get"], [1, 64, 256]);

type Calls = Readonly<Record<"put" | "get", Call>>;

/** @param kvOf the client that gets the key with this index in {@link KEYS} */
function titanCalls(kvOf: (at: number) => TitanNode["kv"], ats = [...KEYS.keys()]): Calls {
  const routes = ats.map((at) => ({ kv: kvOf(at), key: pick(KEYS, at) }));
  return {
    put: (n) => pick(routes, n).kv.put({ key: pick(routes, n).key, value: VALUE }),
    get: (n) => pick(routes, n).kv.get({ key: pick(routes, n).key }),
  };
}

function etcdCalls(members: readonly { kv: EtcdKv }[]): Calls {
  return {
    put: (n) => pick(members, n).kv.put({ key: pick(KEYS, n), value: VALUE }),
    get: (n) => pick(members, n).kv.range({ key: pick(KEYS, n) }),
  };
}

async function startServers(stage: Stage): Promise<ReadonlyMap<string, Calls>> {
  const titan = await Titan.start(stage);
  const shards = await titan.loadKeys();
  const leaders = await titan.leaders();
  const leaderOf = (at: number) => pick(leaders, pick(shards, at)).kv;
  const ledByFirst = [...KEYS.keys()].filter((at) => leaderOf(at) === leaderOf(0));
  const ways = new Map([
    ["Leaders", titanCalls(leaderOf)],
    ["One leader", titanCalls(leaderOf, ledByFirst)],
    ["Any node", titanCalls((at) => pick(titan.nodes, at).kv)],
  ]);
  const etcd = await Etcd.start(stage);
  if (etcd === undefined) return ways;
  const echo = stage.use(await startWorker<typeof startEcho>("echo"));
  const echoKv = createClient(KvServiceDefinition, stage.use(createChannel(await echo.ask())));
  return ways
    .set("etcd, leader", etcdCalls([await etcd.leader()]))
    .set("etcd, any node", etcdCalls(etcd.members))
    .set(
      "Echo",
      titanCalls(() => echoKv),
    );
}

export const unary: Part = async (stage) => {
  const ways = await startServers(stage);
  for (const { put, get } of ways.values()) {
    for (const call of [put, get]) await measure(call, 64, 2_000);
  }
  const { ms } = stage.settings;
  await stage.interleave(
    LOADS.flatMap(({ work, callers, name }) =>
      [...ways].map(
        ([way, calls]): Cell => [`${name}, ${way}`, () => measure(calls[work], callers, ms)],
      ),
    ),
  );
  const rows = LOADS.map(({ work, callers, name }) => {
    const ratio = (ours: string, theirs: string): string =>
      stage.ratio(`${name}, ${ours}`, `${name}, ${theirs}`);
    return [
      work,
      callers,
      ...[...ways.keys()].map((way) => stage.describe(`${name}, ${way}`)),
      ratio("Leaders", "etcd, leader"),
      ratio("Any node", "Leaders"),
      ratio("One leader", "Echo"),
    ];
  });
  const ratios = ["Leaders ÷ etcd", "Any node ÷ leaders", "One leader ÷ echo"];
  return table(["Workload", "Callers", ...ways.keys(), ...ratios], rows);
};
