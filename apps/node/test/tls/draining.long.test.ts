/** A connection that has received a GOAWAY completes the calls that are in flight. */
import { setTimeout as pause } from "node:timers/promises";
import { TestAuthority } from "@titan/testkit";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { TlsRig, until } from "./rig.js";

const rig = new TlsRig();
afterAll(() => rig.close());
const ca = await TestAuthority.create(rig.directory);
const SERVER_KEEPALIVE_MS = 30_000;

test.each([
  ["client", true],
  ["client", false],
  ["server", true],
  ["server", false],
])("a write outlasts a keepalive of the %s while its node stops (TLS: %s)", async (side, isTls) => {
  onTestFinished(() => void vi.restoreAllMocks());
  const node = await rig.node({ ...(isTls && (await ca.node())), shutdownTimeout: 60_000 });
  const schedule = globalThis.setTimeout;
  if (side === "server") {
    vi.spyOn(globalThis, "setTimeout").mockImplementation((run, ms, ...rest) =>
      schedule(run, ms === SERVER_KEEPALIVE_MS ? 1_000 : ms, ...rest),
    );
  }
  const client = rig.client({
    endpoints: [node.address],
    tls: isTls && (await ca.client("alice")),
    keepaliveMs: side === "client" ? 1_000 : 600_000,
    retry: { maxAttempts: 1 },
  });
  await until(() => client.put("ready", "yes").catch(() => false));

  const write = node.router.write.bind(node.router);
  vi.spyOn(node.router, "write").mockImplementation(async (...call) => {
    const result = await write(...call);
    void node.close();
    await pause(2_500);
    return result;
  });
  expect(await client.increment("count")).toMatchObject({ value: 1 });
  await node.close();
});
