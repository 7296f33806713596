/** JSON conditions on more stored bytes than one command may parse. */
import { afterAll, expect, test } from "vitest";
import { ApiClient } from "./http/api-client.js";
import { TlsRig } from "./tls/rig.js";

const rig = new TlsRig();
afterAll(() => rig.close());

test("transaction conditions on large values are evaluated correctly through the SDK and HTTP", {
  timeout: 240_000,
}, async () => {
  const node = await rig.node({ apiAddr: "127.0.0.1:0", shards: 4, requestTimeout: "60s" });
  const api = new ApiClient(node.apiAddress);
  const clients = [false, true].map((exactlyOnce) =>
    rig
      .client({ endpoints: [node.address], exactlyOnce, timeoutMs: 60_000 })
      .view({ values: "json" }),
  );
  for (const [prefix, count, bytes] of [
    ["{one}", 6, 800_000],
    ["spread", 150, 150_000],
  ] as const) {
    const keys = Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
    const done = `${prefix}/done`;
    const conditions = keys.map((key) => ({ key, is: "not-equal", value: { n: 0 } }) as const);
    const put = (value: string) => [{ type: "put", key: done, value }] as const;
    const request = { if: conditions, then: put("then"), otherwise: put("otherwise") };
    for (const db of clients) {
      await db.putMany(keys.map((key) => [key, { text: "x".repeat(bytes) }]));
      expect((await db.txn({ if: conditions })).succeeded).toBe(true);
      expect([(await db.txn(request)).succeeded, await db.get(done)]).toEqual([true, "then"]);
      const onText = conditions.map((one) => ({ ...one, value: '{"n":0}', as: "json" }));
      const answer = await api.send("POST /v1/txn", JSON.stringify({ if: onText }), {
        "content-type": "application/json",
      });
      expect(answer.json).toMatchObject({ succeeded: true });
      await db.view({ values: "string" }).put(keys.at(-1) as string, '{ "n": 0 }');
      expect([(await db.txn(request)).succeeded, await db.get(done)]).toEqual([false, "otherwise"]);
    }
  }
});
