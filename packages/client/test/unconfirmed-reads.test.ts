/** A deposed leader may answer an unconfirmed read with an old value, which must decide nothing. */
import type { GetRequest } from "@titan/proto";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";
import type { Transport } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";

type Change = (old: string | undefined) => string | undefined;

const TOO_LARGE = "x".repeat(2_000);

/** The key "k" is "new", but each read that may be unconfirmed finds "old". */
async function start() {
  const server = createTestServer({ clock: "stopped", maxValueBytes: 1_024 });
  onTestFinished(() => server.close());
  const other = server.client();
  await other.put("k", "old");
  const { revision } = (await other.getEntry("k"))!;
  await other.put("k", "new");
  const reads: string[] = [];
  const transport: Transport = {
    async connect(...target) {
      const connection = await server.ports.transport.connect(...target);
      const call = connection.call.bind(connection);
      connection.call = async (method, request, ...limits) => {
        const answer = await call(method, request, ...limits);
        const unconfirmed = (request as GetRequest).allowUnconfirmed;
        if (method === "get") reads.push(unconfirmed ? "unconfirmed" : "confirmed");
        if (!unconfirmed) return answer;
        return { ...answer, value: Buffer.from("old"), revision, unconfirmed };
      };
      return connection;
    },
  };
  const options = { endpoints: [server.endpoint], discovery: false };
  const client = new TitanClient(options, { ...server.ports, transport });
  onTestFinished(() => client.close());
  return { client, reads };
}

const CALLS = {
  update: (client: TitanClient, change: Change) => client.update("k", change),
  transaction: (client: TitanClient, change: Change) =>
    client.transaction(async (tx) => {
      const next = change(await tx.get("k"));
      if (next !== undefined) tx.put("k", next);
      return tx.get("k");
    }),
};

for (const [name, run] of Object.entries(CALLS)) {
  test.each<[string, Change]>([
    ["writes", () => "wrong"],
    ["writes nothing", () => undefined],
    ["writes too much", () => TOO_LARGE],
    [
      "throws",
      () => {
        throw new Error("wrong");
      },
    ],
  ])(`${name}() runs a function again that %s for an outdated value`, async (_, ifOld) => {
    const { client, reads } = await start();
    expect(await run(client, (old) => (old === "old" ? ifOld(old) : `${old}!`))).toBe("new!");
    expect(reads[0]).toBe("unconfirmed");
  });

  test(`${name}() reports a refusal that holds for the current value too`, async () => {
    const { client } = await start();
    await expect(run(client, () => TOO_LARGE)).rejects.toMatchObject({ outcome: "not-applied" });
  });
}

test("after an update that wrote nothing, the next one reads only once", async () => {
  const { client, reads } = await start();
  await client.update("k", () => undefined);
  expect(reads.splice(0)).toEqual(["unconfirmed", "confirmed"]);
  expect(await client.update("k", () => undefined)).toBe("new");
  expect(reads).toEqual(["confirmed"]);
});
