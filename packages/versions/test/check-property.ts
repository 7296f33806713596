import * as fc from "fast-check";

/** A failure prints its seed, which `TITAN_SEED` replays. */
export async function checkProperty<T>(
  input: fc.Arbitrary<T>,
  check: (value: T) => void,
): Promise<void> {
  await fc.assert(fc.property(input, check), {
    numRuns: Number(process.env["TITAN_RUNS"] ?? 100),
  });
}
