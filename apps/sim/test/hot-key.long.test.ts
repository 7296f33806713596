import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

type Figure = "perSecond" | "sold" | "failed" | "attempts" | "stored" | "slowestMs";
type Row = { readonly name: string } & Readonly<Record<Figure, number>>;

/** These count only the hot key. A shop with half of its checkouts on that key has twice the rate. */
const EXPECTED = [
  { name: "one client", leastPerSecond: 10, mostAttempts: 64 },
  { name: "eight clients", leastPerSecond: 15, mostAttempts: 64 },
  { name: "behind a follower", leastPerSecond: 7, mostAttempts: 64 },
  { name: "new leader", leastPerSecond: 10, mostAttempts: 100 },
  { name: "frozen and killed", leastPerSecond: 8, mostAttempts: 64 },
];

test("transactions on a hot key are queued, and no call fails or is blocked by that queue", async () => {
  const { code, output } = await sim("--hot-key");
  expect(code, output).toBe(0);
  const rows = output.match(/^\{.*/gm)?.map((line) => JSON.parse(line) as Row);
  const rowOf = (name: string) => rows?.find((row) => row.name === name) as Row;
  for (const { name, leastPerSecond, mostAttempts } of EXPECTED) {
    const row = rowOf(name);
    expect(row).toMatchObject({ failed: 0, stored: row.sold });
    expect(row.perSecond, name).toBeGreaterThanOrEqual(leastPerSecond);
    expect(row.attempts, name).toBeLessThanOrEqual(mostAttempts);
  }
  // A put takes two round trips of 30 ms in virtual time.
  expect(rowOf("bystanders").slowestMs).toBeGreaterThanOrEqual(60);
  expect(rowOf("bystanders").slowestMs).toBeLessThan(90);
});
