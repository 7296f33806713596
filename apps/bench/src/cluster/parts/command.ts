/** The duration of a command that reads one key, beside that of an empty Node.js process. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { fixed, table } from "../../figures.js";
import { KEYS, pick } from "../../load.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const RUNS_PER_ROUND = 3;

export const command: Part = async (stage) => {
  const titan = await Titan.start(stage);
  await titan.loadKeys();
  const script = join(stage.settings.checkout, "apps", "cli", "bin", "titan.js");
  const get = [script, "--endpoint", titan.first.address, "get", pick(KEYS, 0).toString()];
  const commands = { "`titan get`": get, "Empty Node.js process": ["--eval", ""] };
  const cells = Object.entries(commands).map(
    ([name, args]): Cell => [
      name,
      async () => {
        const startedAt = performance.now();
        await promisify(execFile)(process.execPath, args);
        return { ms: performance.now() - startedAt };
      },
    ],
  );
  await stage.interleave(cells, stage.settings.rounds * RUNS_PER_ROUND);
  const names = Object.keys(commands);
  return table(names, [names.map((name) => `${fixed(stage.median(name, "ms"))} ms`)]);
};
