/** `Promise.all` over many calls, compared with the same calls by a pool of callers. */
import { join } from "node:path";
import { openShared } from "@titan/bitcask/shared";
import { fixed, table } from "../../figures.js";
import { startWorker } from "../../processes.js";
import { Titan } from "../servers/titan.js";
import type { Figures, Part, Stage } from "../stage.js";
import type { Setup, start, Work } from "../workers/burst.js";

const POOL = 32;
const PLACES = { store: "Store", shared: "Shared store", cluster: "Three nodes" };
const WORKS: readonly Work[] = [
  "inserts",
  "updates of one record",
  "index queries",
  "transfers between distinct keys",
  "transfers from one account",
  "transactions that read a range",
  "read-only transactions",
];

async function setUp(stage: Stage, backend: Setup["backend"]): Promise<Setup> {
  const directory = join(stage.settings.directory, "store");
  // This process owns the shared store, so that all measured calls go through its socket.
  if (backend === "shared") stage.use(await openShared(directory));
  if (backend !== "cluster") return { backend, directory };
  const titan = await Titan.start(stage);
  await titan.leaders();
  return { backend, endpoints: titan.nodes.map(({ address }) => address) };
}

/**
 * @param size the number of calls that each process makes in a burst. With several processes, the
 *   pool makes a fifth as many.
 */
export const bursts =
  (backend: Setup["backend"], size: number, processes = 1): Part =>
  async (stage) => {
    const setup = await setUp(stage, backend);
    const starts = Array.from({ length: processes }, () =>
      startWorker<typeof start>("burst", setup),
    );
    const workers = (await Promise.all(starts)).map((worker) => stage.use(worker));
    let names = 0;
    const run = async (work: Work, callers: number): Promise<Figures> => {
      const name = `burst${++names}`;
      const calls = callers === POOL && processes > 1 ? size / 5 : size;
      for (const worker of workers) await worker.ask({ name });
      const startedAt = performance.now();
      const asked = workers.map((one, at) => one.ask({ work, first: at * calls, calls, callers }));
      const errors = (await Promise.all(asked)).flat();
      const seconds = (performance.now() - startedAt) / 1_000;
      for (const message of new Set(errors.map((one) => one.replaceAll(/\d+/g, "N"))))
        console.error(`${work}, ${callers} callers: ${message}`);
      return { opsPerSecond: (processes * calls - errors.length) / seconds, failed: errors.length };
    };
    const rows: string[][] = [];
    const place = processes > 1 ? `${processes} processes` : PLACES[backend];
    for (const work of WORKS) {
      const [burst, pool] = [`${work}, burst`, `${work}, pool`];
      await stage.interleave([
        [pool, () => run(work, POOL)],
        [burst, () => run(work, size)],
      ]);
      const rates = [burst, pool].map((label) => fixed(stage.median(label)));
      rows.push([
        `${place}: ${work}`,
        ...rates,
        stage.ratio(burst, pool),
        fixed(stage.sum(burst, "failed")),
      ]);
    }
    return table(
      ["Calls per second", "Burst", `Pool of ${POOL}`, "Burst ÷ pool", "Failed in the burst"],
      rows,
    );
  };
