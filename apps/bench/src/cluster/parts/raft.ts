/** Three members of `@titan/raft`, each a process, compared with etcd and beside disk and wire alone. */
import { once } from "node:events";
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { freeAddresses } from "@titan/testkit";
import { fixed, table } from "../../figures.js";
import { loadsOf, measure, pick } from "../../load.js";
import { startWorker } from "../../processes.js";
import { Etcd } from "../servers/etcd.js";
import type { Cell, Part, Stage } from "../stage.js";
import type { startEcho } from "../workers/echo.js";
import type { startMember } from "../workers/raft-member.js";

const BYTES = 128;
const LOADS = loadsOf(["put", "get"], [1, 64, 1024]);

export const raft: Part = async (stage) => {
  const { checkout, directory, ms } = stage.settings;
  const peers = Object.fromEntries((await freeAddresses(3)).map((one, at) => [at + 1, one]));
  const members = [1, 2, 3].map(async (nodeId) => {
    const setup = {
      checkout,
      nodeId,
      peers,
      directory: join(directory, `${nodeId}`),
      bytes: BYTES,
    };
    return stage.use(await startWorker<typeof startMember>("raft-member", setup));
  });
  const leader = pick(await Promise.all(members), 0);
  const etcd = await Etcd.start(stage);
  const cells = LOADS.flatMap(({ work, callers, name }): Cell[] => [
    [name, () => leader.ask({ work, callers, ms })],
    ...(etcd ? [[`${name}, etcd`, () => etcd.measure(work, callers, ms, BYTES)] as const] : []),
  ]);
  await leader.ask({ work: "put", callers: 256, ms: 2_000 });
  await stage.interleave([...cells, ...(etcd ? await floorCells(stage) : [])]);
  const rows = LOADS.map(({ work, callers, name }) => [
    work === "put" ? "propose" : "ReadIndex",
    callers,
    stage.describe(name),
    work === "put" ? fixed(stage.median(name, "perSync"), 1) : "",
    stage.describe(`${name}, etcd`),
    fixed(stage.median(name) / stage.median(`${name}, etcd`), 1),
  ]);
  const [syncMs, tripMs] = [stage.median("sync", "p50Ms"), stage.median("round trip", "p50Ms")];
  const ratio = fixed(stage.median("put 1", "p50Ms") / (syncMs + tripMs), 2);
  return `${table(["Call", "Callers", "Titan", "Proposals per sync", "etcd", "Titan ÷ etcd"], rows)}

One proposal takes ${ratio} times the sum of a synced write (${fixed(syncMs, 2)} ms) and a round trip (${fixed(tripMs, 2)} ms).`;
};

/** What disk and wire take alone for a small commit, which is the floor of its latency. */
async function floorCells(stage: Stage): Promise<Cell[]> {
  const message = Buffer.alloc(BYTES, 1);
  const slots = 32_768;
  const file = stage.use(await open(join(stage.settings.directory, "floor"), "w+"));
  await file.write(Buffer.alloc(slots * BYTES));
  await file.sync();
  const sync = async (sequence: number): Promise<void> => {
    await file.write(message, 0, BYTES, (sequence % slots) * BYTES);
    await file.datasync();
  };
  const echo = stage.use(await startWorker<typeof startEcho>("echo"));
  const [host = "", port] = (await echo.ask()).split(":");
  const socket = connect({ host, port: Number(port), noDelay: true });
  stage.use({ close: () => socket.destroy() });
  const roundTrip = (): Promise<unknown> => {
    socket.write(message);
    return once(socket, "data");
  };
  return [
    ["sync", () => measure(sync, 1, 500)],
    ["round trip", () => measure(roundTrip, 1, 500)],
  ];
}
