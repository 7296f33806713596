/** What writes cost beside watches of other keys. */
import { fixed, table } from "../../figures.js";
import { measure } from "../../load.js";
import { cpuPerCall } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

const WATCHES = 250;
const CALLERS = 64;
const VALUE = Buffer.alloc(1_000, "x");

export const watches: Part = async (stage) => {
  const titan = await Titan.start(stage);
  const [writer, watcher] = [await titan.connect(), await titan.connect()];
  const write = async (ms = stage.settings.ms) => {
    const put = (sequence: number) => writer.put(`written/${sequence % 10_000}`, VALUE);
    const run = () => measure(put, CALLERS, ms);
    const { opsPerSecond, cpuMicros } = await cpuPerCall({ pids: titan.pids, run });
    return { opsPerSecond, cpuMicros };
  };
  const writeWatched = async () => {
    const all = Array.from({ length: WATCHES }, (_, at) =>
      watcher.watch(at % 2 === 0 ? { key: `waits/${at}` } : { prefix: `waits/${at}/` }),
    );
    await Promise.all(all.map((watch) => watch.next()));
    const reading = all.map((watch) => watch.next());
    const figures = await write();
    await Promise.all([...all.map((watch) => watch[Symbol.asyncDispose]()), ...reading]);
    return figures;
  };
  await write(5_000);
  await stage.interleave([
    ["none", write],
    [String(WATCHES), writeWatched],
  ]);
  const rows = [...stage.samples.keys()].map((label) => {
    const micros = stage.median(label, "cpuMicros");
    const ratio = stage.ratio(label, "none", "cpuMicros");
    return [label, fixed(stage.median(label)), fixed(micros), label === "none" ? "" : ratio];
  });
  return table(["Watches", "Puts per second", "Server CPU µs per put", "Relative CPU time"], rows);
};
