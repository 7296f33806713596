import { ManualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { freeze, isLinux, kill, startOwner } from "./programs.js";
import { gather, LONG_TIMEOUT, open } from "./rig.js";

test.runIf(isLinux)("a call's timeoutMs overrides the store's shorter timeout", async () => {
  const { directory, owner } = await startOwner();
  const clock = new ManualClock();
  const db = await open(directory, { timeoutMs: 400, ports: { clock } });
  const long = { timeoutMs: LONG_TIMEOUT.timeoutMs };
  const taken = db.take({ prefix: "job", waitMs: long.timeoutMs, ...long });
  await db.put("a", "1");
  freeze(owner);
  const calls = Promise.all([
    taken,
    db.put("job", "1", long),
    db.update("b", () => "2", long),
    db.transaction((tx) => tx.get("a"), { readOnly: true, ...long }),
  ]);
  const plain = db.get("a").catch((error: unknown) => error);
  await clock.advanceAsync(2000);
  owner.child.kill("SIGCONT");
  expect(await calls).toEqual([[{ key: "job", value: "1" }], undefined, "2", "1"]);
  expect(await plain).toMatchObject({ code: "BITCASK_TIMEOUT" });
});

test.runIf(isLinux)(
  "a timeout error says so if the calling process itself was blocked",
  async () => {
    const { directory, owner } = await startOwner();
    const clock = new ManualClock();
    const db = await open(directory, { ports: { clock } });
    freeze(owner);
    const put = db.put("a", "1", { timeoutMs: 300 });
    clock.stall(900);
    clock.advance(0);
    await expect(put).rejects.toThrow("this process was blocked for 600 ms");
  },
);

test.runIf(isLinux)(
  "a call resent to the next owner has its original bytes, even if the buffer has changed",
  async () => {
    const { directory, owner } = await startOwner();
    const db = await open(directory);
    const bytes = db.view({ values: "bytes" });
    freeze(owner);
    const buffer = Buffer.from("a");
    const calls = [
      bytes.put(buffer, buffer),
      bytes.cas(buffer.fill("b"), { expected: "absent", value: buffer }),
      db.update(buffer.fill("c"), () => "c"),
    ];
    buffer.fill("z");
    await kill(owner);
    await Promise.all(calls);
    expect(await gather(db.entries())).toEqual(["a", "b", "c"].map((key) => ({ key, value: key })));
  },
);
