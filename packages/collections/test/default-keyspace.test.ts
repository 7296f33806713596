/** A client and its view of the keyspace "default" reach the same keys, so they share one order. */
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { openCollection, unchecked } from "../src/index.js";

type Row = { id: number; slug: string; calls?: number[] };

const range = (length: number) => Array.from({ length }, (_, at) => at);

async function start() {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const client = server.client({ timeoutMs: 120_000 });
  const views = [client, client.view({ keyspace: "default" })];
  const options = {
    schema: unchecked<Row>(),
    key: "id",
    indexes: { slug: { fields: ["slug"], unique: true } },
  } as const;
  const unnamed = await openCollection(views[0]!, "rows", options);
  const named = await openCollection(views[1]!, "rows", options);
  return { views, unnamed, named };
}

test("the writes of a record apply in call order", async () => {
  const { unnamed, named } = await start();
  await named.put({ id: 1, slug: "a", calls: [] });
  await Promise.all(
    range(20).map((call) =>
      (call % 2 === 0 ? named : unnamed).update(1, (row) => ({
        ...row!,
        calls: [...row!.calls!, call],
      })),
    ),
  );
  expect((await named.get(1))?.calls).toEqual(range(20));
});

test("a write follows an earlier clear, and can take a unique value that it frees", async () => {
  const { unnamed, named } = await start();
  await named.putMany(range(20).map((id) => ({ id, slug: `${id}` })));
  const rows = [
    { id: 3, slug: "new" },
    { id: 99, slug: "7" },
  ];
  await Promise.all([unnamed.clear(), ...rows.map((row) => named.put(row))]);
  expect((await named.list()).items).toEqual(rows);
});

test("the updates of a plain key share one queue, and so apply in call order if none conflicts", async () => {
  const { views } = await start();
  await Promise.all(
    range(10).map((call) => views[call % 2]!.update("calls", (text = "") => `${text}${call}`)),
  );
  expect(await views[0]!.get("calls")).toBe("0123456789");
});
