import { expect, onTestFinished, test, vi } from "vitest";
import { SharedProbes } from "../../src/host/shared-probes.js";
import { runSeed } from "../../src/sim/run-seed.js";
import { drawSettings } from "../../src/sim/settings.js";
import { SeededRandom } from "../../src/testing/seeded-random.js";

const RUNS = Number(process.env["TITAN_RUNS"] ?? 4);
const FIRST = Number(process.env["TITAN_SEED"] ?? 1);

test.each(Array.from({ length: RUNS }, (_, at) => FIRST + at))(
  "reads that shared probes confirm stay linearizable under the faults of seed %i",
  async (seed) => {
    const hear = vi.spyOn(SharedProbes.prototype, "hear");
    onTestFinished(() => hear.mockRestore());
    const { host, group } = drawSettings(new SeededRandom(seed, 2));
    const settings = {
      founders: 3,
      groups: 3,
      clients: 3,
      thinkMs: 10,
      latencyUs: [50, 300] as const,
      host: { ...host, leaderLease: false },
      group: { ...group, readProbeDelayMs: 10 },
    };
    const { violation } = await runSeed(seed, { settings });
    expect(violation).toBeUndefined();
    const confirmed = hear.mock.calls.filter(
      ([message]) => message.type === "terms-response" && message.isFollowing && message.round > 0,
    );
    expect(confirmed.length).toBeGreaterThan(0);
  },
);
