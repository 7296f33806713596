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

test("an export that loses its snapshot fails, and names the way out", async () => {
  const client = await changingStore(async (one) => {
    one.server.clear();
    for (const key of "abc") await one.seed(key, "2");
  });
  const { code, stdout, stderr } = await titan(["export"], { client });
  expect([code === 0, stdout]).toEqual([false, linesOf("a1")]);
  expect(stderr).toMatch(/the output is incomplete.*--no-snapshot/);
});

test("a named Raft keyspace is exported from a snapshot", async () => {
  const client = testClient();
  await client.other.admin.createKeyspace("shop");
  const ports = { openClient: async () => client.other.keyspace("shop") };
  client.server.failNext({ method: "openSnapshot", reason: "NOT_IMPLEMENTED" });
  const { code, stderr } = await titan(["export", "--keyspace", "shop"], { client, ports });
  expect([code, stderr]).toEqual([1, expect.stringContaining("--no-snapshot")]);
});

test("a quorum keyspace is exported with a warning, even if no snapshot can be opened", async () => {
  const client = testClient();
  client.server.failNext({ method: "openSnapshot", reason: "NOT_IMPLEMENTED" });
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
] as const)("an export fails if opening its snapshot fails with %s", async (code, reason) => {
  const client = await changingStore(() => {});
  client.failures.push({ code, reason, outcome: "not-applied", message: "no cut" });
  const result = await titan(["export"], { client });
  expect([result.code === 0, result.stdout]).toEqual([false, ""]);
  expect(result.stderr).toMatch(/no cut.*--no-snapshot/);
});

test("an export of a missing keyspace does not blame the snapshot", async () => {
  const client = testClient();
  const ports = { openClient: async () => client.other.keyspace("missing") };
  const { code, stderr } = await titan(["export", "--keyspace", "missing"], { client, ports });
  expect(code).not.toBe(0);
  expect(stderr).toContain("missing");
  expect(stderr).not.toContain("snapshot");
});

test("-o refuses a URL", async () => {
  expect((await titan(["export", "-o", "s3://bucket/name"])).stderr).toContain("-o takes a path");
});

test.each(["keys.csv", "keys.TSV", "keys.ndjson.gz", "keys.xlsx"])(
  "-o refuses %s",
  async (name) => {
    const client = testClient();
    const { code, stderr } = await titan(["export", "-o", name], { client });
    expect([code, client.methods]).toEqual([2, []]);
    expect(stderr).toContain("an export is uncompressed JSON lines");
  },
);
