import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const linesOf = (...entries: string[]): string =>
  entries.map((one) => `{"key":"${one[0]}","value":"${one[1]}"}\n`).join("");

/** Reads one key per page, and runs `meanwhile` after the first. */
async function changingStore(meanwhile: (client: ReturnType<typeof testClient>) => unknown) {
  const client = testClient();
  for (const key of "abc") await client.seed(key, "1");
  const scan = client.scan.bind(client);
  let isFirst = true;
  return Object.assign(client, {
    async *scan(options: Parameters<typeof scan>[0]) {
      for await (const entry of scan({ ...options, pageSize: 1 })) {
        yield entry;
        if (isFirst) await meanwhile(client);
        isFirst = false;
      }
    },
  });
}

test("an export reads a single point in time, and then releases its snapshot", async () => {
  const client = await changingStore((one) =>
    Promise.all([one.seed("c", "2"), one.seed("d", "2")]),
  );
  const { stdout, stderr } = await titan(["export"], { client });
  expect([stdout, stderr]).toEqual([linesOf("a1", "b1", "c1"), ""]);
  expect(client.methods.at(-1)).toBe("releaseSnapshot");
});

test.each([["--no-snapshot"], ["--consistency", "stale"]])(
  "export %s opens no snapshot",
  async (...words) => {
    const client = await changingStore(() => {});
    const { stdout, stderr } = await titan(["export", ...words], { client });
    expect([stdout, stderr]).toEqual([linesOf("a1", "b1", "c1"), ""]);
    expect(client.methods).not.toContain("openSnapshot");
  },
);

test("an export that loses its snapshot continues with a warning, unless a snapshot was required", async () => {
  const lose = async (client: ReturnType<typeof testClient>): Promise<void> => {
    client.server.clear();
    for (const key of "abc") await client.seed(key, "2");
  };
  const lenient = await titan(["export"], { client: await changingStore(lose) });
  expect([lenient.code, lenient.stdout]).toEqual([0, linesOf("a1", "b2", "c2")]);
  expect(lenient.stderr).toContain("not a snapshot, because its snapshot ended");
  const strict = await titan(["export", "--snapshot"], { client: await changingStore(lose) });
  expect([strict.code === 0, strict.stdout]).toEqual([false, linesOf("a1")]);
  expect(strict.stderr).toContain("the output is incomplete");
});

test("a cluster that refuses the snapshot and a quorum keyspace are exported with a warning", async () => {
  const client = await changingStore(() => {});
  client.server.failNext({ method: "openSnapshot", reason: "NOT_IMPLEMENTED" });
  const refused = await titan(["export", "--json"], { client });
  expect(refused.stdout).toBe(linesOf("a1", "b1", "c1"));
  expect(JSON.parse(refused.stderr)).toMatchObject({
    warnings: [
      expect.stringContaining("the export is not a snapshot, because its snapshot failed"),
    ],
  });
  await client.other.admin.createKeyspace("carts", { quorum: true });
  await client.other.keyspace("carts").put("k", Buffer.from("1"));
  const ports = { openClient: async () => client.other.keyspace("carts") };
  const quorum = await titan(["export", "--keyspace", "carts"], { client, ports });
  expect(quorum.stdout).toBe(linesOf("k1"));
  expect(quorum.stderr).toContain("because a quorum keyspace has none");
});

test.each([
  ["CLIENT_RESOURCE_EXHAUSTED", "DISK_FULL"],
  ["CLIENT_TIMEOUT", undefined],
  ["CLIENT_UNAVAILABLE", "NO_LEADER"],
  ["CLIENT_PERMISSION_DENIED", undefined],
] as const)(
  "an export succeeds without a snapshot if opening one fails with %s",
  async (code, reason) => {
    const client = await changingStore(() => {});
    client.failures.push({ code, reason, outcome: "not-applied", message: "no cut" });
    const result = await titan(["export"], { client });
    expect([result.code, result.stdout]).toEqual([0, linesOf("a1", "b1", "c1")]);
    expect(result.stderr).toContain("not a snapshot, because its snapshot failed: no cut");
  },
);

test("an export that also fails without a snapshot reports only that failure", async () => {
  const client = testClient();
  const ports = { openClient: async () => client.other.keyspace("missing") };
  const { code, stderr } = await titan(["export", "--keyspace", "missing"], { client, ports });
  expect(code).not.toBe(0);
  expect(stderr).toContain("missing");
  expect(stderr).not.toContain("snapshot");
});

test("an export continues after a key of the greatest length", async () => {
  const client = await changingStore(async (one) => {
    one.server.clear();
    await one.seed("b", "2");
  });
  await client.seed("A".repeat(65_535), "1");
  const { code, stdout } = await titan(["export"], { client });
  expect([code, stdout.endsWith(linesOf("b2"))]).toEqual([0, true]);
});

test("-o refuses a URL", async () => {
  expect((await titan(["export", "-o", "s3://bucket/name"])).stderr).toContain("-o takes a path");
});

test("--snapshot is refused with a stale read", async () => {
  expect((await titan(["export", "--snapshot", "--consistency", "stale"])).code).toBe(2);
});
