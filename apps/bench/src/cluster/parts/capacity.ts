/** What three nodes can do below gRPC: a driver in each of them feeds its router. */
import { join } from "node:path";
import { freeAddresses } from "@titan/testkit";
import { table } from "../../figures.js";
import { pick } from "../load.js";
import { startWorker } from "../servers/processes.js";
import type { Part } from "../stage.js";
import type { startDriver } from "../workers/capacity-node.js";

const NODES = [0, 1, 2];
const BATCH = 64;
const LOADS = [
  { work: "put", callers: 1 },
  { work: "put", callers: 64 },
  { work: "put", callers: 1024 },
  { work: "put", callers: 4096 },
  { work: "batch", callers: 48 },
  { work: "get", callers: 1 },
  { work: "get", callers: 64 },
  { work: "get", callers: 1024 },
  { work: "get", callers: 4096 },
] as const;

export const capacity: Part = async (stage) => {
  const { checkout, directory } = stage.settings;
  const addresses = await freeAddresses(2 * NODES.length);
  const places = NODES.map((at) => ({
    nodeId: `n${at + 1}`,
    grpcAddr: pick(addresses, 2 * at),
    raftAddr: pick(addresses, 2 * at + 1),
  }));
  const peers = places.map((place) => Object.values(place).join("@")).join();
  const nodes = await Promise.all(
    places.map(async (place) => {
      const options = { ...place, peers, dataDir: join(directory, place.nodeId) };
      const setup = { checkout, options, batch: BATCH };
      return stage.use(await startWorker<typeof startDriver>("capacity-node", setup));
    }),
  );
  const run = async (work: "put" | "get" | "batch", callers: number, ms: number) => {
    const asked = nodes.slice(0, callers).map((node, at) => {
      return node.ask({ work, callers: Math.ceil((callers - at) / nodes.length), ms });
    });
    const all = await Promise.all(asked);
    const calls = all.reduce((sum, { opsPerSecond }) => sum + opsPerSecond, 0);
    return {
      opsPerSecond: work === "batch" ? calls * BATCH : calls,
      p50Ms: Math.max(...all.map(({ p50Ms }) => p50Ms)),
      p99Ms: Math.max(...all.map(({ p99Ms }) => p99Ms)),
    };
  };
  for (const work of ["put", "batch", "get"] as const) await run(work, 256, 3_000);
  const { ms } = stage.settings;
  await stage.interleave(
    LOADS.map(({ work, callers }) => [`${work} ${callers}`, () => run(work, callers, ms)]),
  );
  const rows = LOADS.map((load) => {
    const label = `${load.work} ${load.callers}`;
    return [load.work, load.callers, stage.describe(label)];
  });
  return table(["Workload", "Callers", "Operations per second"], rows);
};
