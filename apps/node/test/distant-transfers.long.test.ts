/**
 * A transfer takes one round trip if it completes while the opposite direction is blocked, since no
 * window can be renewed meanwhile. That holds however slow the machine is.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { join } from "node:path";
import { type ClientOptions, type Clock, TitanClient } from "@titan/client";
import { backup, restore } from "@titan/client/backup";
import { TcpProxy, TestAuthority, waitUntil } from "@titan/testkit";
import { expect, onTestFinished, test } from "vitest";
import { bytes, connect, withDirectory, withNode } from "./support/test-node.js";

const MEGABYTE = randomBytes(1_000_000);

/** With it, `putMany` does not take a busy machine or a held answer for a queue on the link. */
const STOPPED_CLOCK: Clock = {
  monotonicMs: () => 0,
  schedule(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

function clientOf(
  address: string,
  options: Pick<ClientOptions, "tls" | "interceptors"> = {},
  ports: { clock?: Clock } = {},
) {
  const client = new TitanClient(
    {
      ...options,
      endpoints: [address],
      discovery: false,
      values: "bytes",
      timeoutMs: 60_000,
    },
    ports,
  );
  onTestFinished(() => client.close());
  return client;
}

async function linkTo(target: string, delayMs = 0) {
  let isHolding = false;
  const proxy = await TcpProxy.listen({
    target,
    weather: (_, direction) => ({ isBlocked: isHolding && direction === "back", delayMs }),
  });
  onTestFinished(() => proxy.close());
  const holdAnswers = (holds: boolean) => {
    isHolding = holds;
    proxy.changed();
  };
  return { address: proxy.address, holdAnswers };
}

async function expectOneRoundTrip(
  link: Awaited<ReturnType<typeof linkTo>>,
  observer: TitanClient<Uint8Array>,
  upload: (key: string) => Promise<unknown>,
) {
  await upload("first");
  for (const key of ["second", "third", "fourth"]) {
    link.holdAnswers(true);
    const uploaded = upload(key);
    await waitUntil(() => observer.has(key), { what: `the ${key} upload`, timeoutMs: 10_000 });
    link.holdAnswers(false);
    await uploaded;
    expect(await observer.delete(key)).toBe(true);
  }
}

test("an upload of 1 MB takes one round trip, as a put, as many puts and in plain gRPC", () =>
  withNode(async ({ node }) => {
    const [link, observer] = [await linkTo(node.address), clientOf(node.address)];
    const [single, many, plain] = [
      clientOf(link.address),
      clientOf(link.address, {}, { clock: STOPPED_CLOCK }),
      connect(link.address),
    ];
    const value = MEGABYTE.subarray(0, 10_000);
    const others = Array.from({ length: 99 }, (_, at) => ({ key: `${at}`, value }));
    await expectOneRoundTrip(link, observer, (key) => single.put(key, MEGABYTE));
    await expectOneRoundTrip(link, observer, (key) => many.putMany([...others, { key, value }]));
    await expectOneRoundTrip(link, observer, (key) =>
      plain.kv.put({ key: bytes(key), value: MEGABYTE }),
    );
    plain.channel.close();
  }));

test("an upload of 1 MB takes one round trip with TLS, in gRPC and in the HTTP API", () =>
  withDirectory(async (directory) => {
    const files = await (await TestAuthority.create(directory)).node();
    const tls = { caFile: files.tlsCaFile };
    await withNode(
      async ({ node }) => {
        const [grpc, api] = [await linkTo(node.address), await linkTo(node.apiAddress ?? "")];
        const [client, observer] = [
          clientOf(grpc.address, { tls }),
          clientOf(node.address, { tls }),
        ];
        await expectOneRoundTrip(grpc, observer, (key) => client.put(key, MEGABYTE));
        const session = connectHttp2(`https://${api.address}`, { ca: readFileSync(tls.caFile) });
        await expectOneRoundTrip(api, observer, (key) => {
          const stream = session.request({ ":method": "PUT", ":path": `/v1/kv/${key}` });
          return once(stream.end(MEGABYTE).resume(), "close");
        });
        session.on("error", () => undefined).close();
      },
      // The budget for requests of a node with 512 MiB.
      { ...files, apiAddr: "127.0.0.1:0", maxRequestBytes: "32MiB" },
    );
  }));

test("a distant client reads several pages of a snapshot at once, and its backup has every key", () =>
  withNode(
    async ({ node }) => {
      const rows = Array.from({ length: 1_000 }, (_, at) => ({
        key: `${1_000 + at}`,
        value: randomBytes(10_000),
      }));
      const expectRows = async (entries: AsyncIterable<{ value: Uint8Array }>) => {
        const values = [];
        for await (const { value } of entries) values.push(value);
        expect(Buffer.concat(values).equals(Buffer.concat(rows.map(({ value }) => value)))).toBe(
          true,
        );
      };
      const near = clientOf(node.address);
      await near.putMany(rows);
      const methods: string[] = [];
      const far = clientOf((await linkTo(node.address, 15)).address, {
        interceptors: [({ method }, next) => next().finally(() => methods.push(method))],
      });
      const snapshot = await far.snapshot();
      await expectRows(snapshot.entries());
      await snapshot.release();
      // Single pages would take 143 calls.
      expect(methods.filter((method) => method === "scanSnapshot").length).toBeLessThan(72);
      expect(methods).toContain("scanSnapshot");

      await withDirectory(async (directory) => {
        await backup(far, join(directory, "backup"));
        await Promise.all(rows.map(({ key }) => near.delete(key)));
        await restore(far, join(directory, "backup"));
      });
      await expectRows(near.entries());
    },
    { shards: 1 },
  ));
