import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

/** Trips of the client + trips between nodes. Keep `docs/reference/round-trips.md` in line with it. */
const EXPECTED = `
| Call | Tagged | Untagged |
| Get a key | 1 + 1 | 1 + 1 |
| Put a key | 1 + 1 | 1 + 1 |
| Update a key | 2 + 1 | 2 + 1 |
| Get a record | 1 + 1 | 1 + 1 |
| Unique lookup | 1 + 1 | 1 + 1 |
| Page | 1 + 1 | 1 + 1 |
| Small count | 1 + 1 | 1 + 1 |
| Insert | 1 + 1 | 1 + 3 |
| Update a record | 2 + 1 | 2 + 3 |
| Checkout | 4 + 1 | 4 + 3 |
| Checkout of ten at once | 4 + 1 | 4 + 3 |
| Checkout without routing | 4 + 1 | 4 + 4 |
| Transaction of ten unique lookups | 3 + 1 | 3 + 1 |
| Read-only transaction of ten gets | 2 + 2 | 2 + 1 |
| Connect, open three, page | 6 + 4 | 6 + 4 |
| The same with opaque schemas | 17 + 10 | 17 + 12 |
| Page on six nodes | 1 + 1 | 1 + 3 |
`;

test("everyday calls take the documented number of round trips", async () => {
  const { code, output } = await sim("--round-trips");
  expect(output).toContain(EXPECTED.trim());
  expect(code).toBe(0);
});
