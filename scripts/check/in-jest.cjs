/** The store and the SDK under Jest. install-check.mjs runs it, and gives it a node's `address`. */
const { mkdtempSync } = require("node:fs");
const { Bitcask } = require("@titan/bitcask");
const { TitanClient } = require("@titan/client");

jest.setTimeout(120_000);
afterEach(() => jest.useRealTimers());

describe.each(["real", "fake"])("with %s timers", (timers) => {
  test("a store is created, and keeps text and bytes over a reopening", async () => {
    if (timers === "fake") jest.useFakeTimers();
    const directory = `${mkdtempSync("store-")}/not-yet-there`;
    const db = await Bitcask.open(directory);
    await db.put("text", "1");
    await db.put(Buffer.from("buffer"), new Uint8Array([2]));
    await db.close();
    const again = await Bitcask.open(directory);
    expect([...(await again.get("text")), ...(await again.get("buffer"))]).toEqual([0x31, 2]);
    await again.close();
  });

  test("a client puts, gets and scans", async () => {
    if (timers === "fake") jest.useFakeTimers({ doNotFake: ["nextTick", "setImmediate"] });
    const client = new TitanClient({ endpoints: [globalThis.address] });
    await client.put(Buffer.from("jest/1"), timers);
    expect(await client.get("jest/1")).toBe(timers);
    const values = [];
    for await (const { value } of client.entries({ prefix: "jest/" })) values.push(value);
    expect(values).toEqual([timers]);
    await client.close();
  });
});
