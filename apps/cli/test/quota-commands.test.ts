import { expect, test, vi } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

test("quota changes the limits that are named", async () => {
  const client = testClient();
  // The test server has no quotas.
  const set = vi.spyOn(client.quotas, "set").mockResolvedValue();
  const clear = vi.spyOn(client.quotas, "clear").mockResolvedValue();
  await titan(["quota", "set", "jobs", "--max-bytes", "2GiB", "--max-rate", "none"], { client });
  await titan(["quota", "clear", "jobs"], { client });
  expect(set).toHaveBeenCalledExactlyOnceWith(
    "jobs",
    { maxBytes: 2 ** 31, maxRate: null },
    expect.anything(),
  );
  expect(clear).toHaveBeenCalledExactlyOnceWith("jobs", expect.anything());
});

test.each(["set jobs", "set jobs --max-bytes 0", "clear jobs --max-keys 1", "raise jobs"])(
  "quota %s is a usage error",
  async (line) => {
    expect(await titan(["quota", ...line.split(" ")])).toMatchObject({ code: 2 });
  },
);

test("quotas shows usage beside each limit", async () => {
  const client = testClient();
  const usage = { usedBytes: 1024, usedKeys: 7, usedRate: 0, isCounted: true };
  const quota = { keyspace: "jobs", maxBytes: 4096, maxKeys: null, maxRate: null, ...usage };
  client.quotas.list = async () => [quota];
  expect((await titan(["quotas"], { client })).stdout).toContain("1 KiB of 4 KiB (25%)  7");
  const { stdout } = await titan(["quotas", "--json"], { client });
  expect(JSON.parse(stdout)).toEqual({ quotas: [quota] });
});
