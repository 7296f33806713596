/** How collections use the lines and the options of their store or client. */
import { Bitcask } from "@titan/bitcask";
import { createTestServer } from "@titan/client/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { openCollection, unchecked } from "../src/index.js";

type Options = { maxWaitMs?: number; maxConcurrentTransactions?: number };

const LONG_TIMEOUT = { timeoutMs: 120_000 };
const range = (length: number) => Array.from({ length }, (_, at) => at);

function gate() {
  let open!: () => void;
  const opened = new Promise<undefined>((resolve) => (open = () => resolve(undefined)));
  return { open, opened };
}

describe.each(["store", "test server"])("on the %s", (backend) => {
  async function open(options: Options) {
    const server = createTestServer();
    onTestFinished(() => server.close());
    const db =
      backend === "store" ? await Bitcask.open(":memory:", options) : server.client(options);
    onTestFinished(() => db.close());
    const schema = unchecked<{ id: number }>();
    return openCollection(db, "rows", { schema, key: "id", ...LONG_TIMEOUT });
  }

  test("maxConcurrentTransactions counts updates, but no other call of a collection", async () => {
    const rows = await open({ maxConcurrentTransactions: 2 });
    const pool = gate();
    const started = new Set<number>();
    const updates = range(5).map((id) =>
      rows.update(id, () => started.add(id) && pool.opened, LONG_TIMEOUT),
    );
    await expect.poll(() => started.size).toBe(2);

    await rows.insert({ id: 9 }, LONG_TIMEOUT);
    expect((await rows.list(LONG_TIMEOUT)).items).toEqual([{ id: 9 }]);
    expect(await rows.count(LONG_TIMEOUT)).toBe(1);
    await rows.verify(LONG_TIMEOUT);

    expect(started.size).toBe(2);
    pool.open();
    await Promise.all(updates);
    expect(started.size).toBe(5);
  });

  test.each([0, 9])(
    "maxWaitMs refuses a write behind a slow update and %i deletions",
    async (count) => {
      const rows = await open({ maxWaitMs: 20 });
      const service = gate();
      const slow = rows.update(1, () => service.opened, LONG_TIMEOUT);
      const deletions = range(count).map(() => rows.clear().catch(({ outcome }) => outcome));

      await expect(rows.put({ id: 1 })).rejects.toMatchObject({
        code: expect.stringMatching(/_OVERLOADED$/),
        outcome: "not-applied",
      });

      service.open();
      await Promise.all([slow, ...deletions]);
      expect(await rows.get(1, LONG_TIMEOUT)).toBeUndefined();
    },
  );

  test.each(["maxWaitMs", "maxConcurrentTransactions"])(
    "%s must be a positive integer",
    async (name) => {
      await expect(open({ [name]: "100" })).rejects.toThrow(TypeError);
      for (const value of [0, 1.5, Number.NaN])
        await expect(open({ [name]: value })).rejects.toThrow(RangeError);
    },
  );
});
