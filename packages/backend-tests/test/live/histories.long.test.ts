/** `TITAN_SEED` is the first seed, and `TITAN_RUNS` the number of seeds for each backend. */
import { describe, expect, test } from "vitest";
import { FAILING_BACKENDS } from "./failing-backends.js";
import { playHistory } from "./history.js";

const { TITAN_SEED, TITAN_RUNS } = process.env;

describe.each(Object.entries(FAILING_BACKENDS))("%s", (_, start) => {
  // Even seeds put the collection on one shard, and odd ones spread it.
  const length = Number(TITAN_RUNS ?? (TITAN_SEED ? 1 : 2));
  const seeds = Array.from({ length }, (_, run) => Number(TITAN_SEED ?? 1) + run);

  test.each(seeds)(
    "live queries show committed states in order, ending with the latest (TITAN_SEED=%i)",
    async (seed) => {
      await expect(playHistory(await start(), seed)).resolves.toBeUndefined();
    },
  );
});
