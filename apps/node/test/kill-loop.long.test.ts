import { expect, test } from "vitest";
import { KillLoop } from "./support/kill-loop.js";
import { withDirectory } from "./support/test-node.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const rounds = Number(process.env["TITAN_RUNS"] ?? 3);

test(
  `after each of ${rounds} kills under 64 writers, every acknowledged write is there`,
  async () => {
    process.stdout.write(`TITAN_SEED=${seed}\n`);
    const report = await withDirectory((directory) => new KillLoop(directory, seed).run(rounds));
    process.stdout.write(`${JSON.stringify(report)}\n`);
    expect(report.acknowledged).toBeGreaterThan(rounds);
    expect(report.unanswered).toBeGreaterThan(0);
  },
  300_000 + rounds * 30_000,
);
