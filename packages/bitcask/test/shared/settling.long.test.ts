/** An owner is killed at a chosen append, and the writes that were sent to it get their results. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import {
  blockUntil,
  ENTRY,
  freeze,
  isLinux,
  kill,
  OPEN,
  STAY,
  start,
  startOwner,
} from "./programs.js";
import { gather, newDirectory, nextChange, open, openPair, range } from "./rig.js";

const DIE = `process.kill(process.pid, "SIGKILL");`;
const FULL = `throw Object.assign(new Error("full"), { code: "ENOSPC" });`;
const ENDS = {
  before: DIE,
  during: `write(chunk.subarray(0, chunk.length >> 1), at); ${DIE}`,
  after: `write(chunk, at); ${DIE}`,
};

/** After `arm`, `fault` runs before each append. `n` counts those appends. */
async function startFaulty(fault: string, options = "") {
  const directory = newDirectory();
  const owner = start(
    directory,
    `const { NodeFileSystem } = await import(${JSON.stringify(pathToFileURL(join(ENTRY, "../../index.js")).href)});
    let n;
    class Disk extends NodeFileSystem {
      async open(path, mode) {
        const file = await super.open(path, mode), write = file.writeSync.bind(file);
        if (path.endsWith(".data")) file.writeSync = (chunk, at) => {
          if (n !== undefined) { n++; ${fault} }
          write(chunk, at);
        };
        return file;
      }
      openSync(path, mode) {
        if (globalThis.isFull) { ${FULL} }
        return super.openSync(path, mode);
      }
    }
    const db = await openShared(process.env.STORE, { sync: "never", ports: { fileSystem: new Disk() }, ${options} });
    process.stdin.on("data", () => { n = 0; console.log("armed"); });
    ${STAY}`,
  );
  await owner.line();
  const arm = () => (owner.child.stdin?.write("now"), owner.line());
  return { directory, owner, arm };
}

describe.runIf(isLinux)("when the owner is killed", () => {
  test.each([
    ["before", false],
    ["during", false],
    ["after", false],
    ["during", true],
  ] as const)(
    "%s an append, writes keep their results and order (encrypted, disk index: %s)",
    async (end, isSecret) => {
      const options = `index: "disk", encryption: { keyId: 1, key: new Uint8Array(32) }`;
      const { directory, arm } = await startFaulty(ENDS[end], isSecret ? options : "");
      const db = await open(
        directory,
        isSecret ? { encryption: { keyId: 1, key: new Uint8Array(32) } } : {},
      );
      const large = "x".repeat(2_000_000);
      await db.putMany(Object.entries({ job1: large, job2: "b", job3: "c", text: "t", old: "o" }));
      await arm();
      const results = await Promise.all([
        db.delete("new"),
        db.put("new", "v"),
        db.increment("text").catch((error) => error.code),
        db.put("text", "1"),
        db.take({ prefix: "job" }).then(([job]) => job?.value === large),
        db.take({ prefix: "job", holdMs: 600_000 }),
        db.txn({ then: [{ type: "delete", key: "old" }] }).then(({ answers }) => answers),
        db.persist("old"),
        db.put("old", "again"),
        db.delete("text"),
        db.increment("n"),
        db.increment("n"),
      ]);
      expect(results).toEqual([
        false,
        undefined,
        "BITCASK_NOT_A_COUNTER",
        undefined,
        true,
        [{ key: "job2", value: "b" }],
        [{ type: "delete", existed: true }],
        false,
        undefined,
        true,
        { value: 1 },
        { value: 2 },
      ]);
      expect([db.isOwner, ...(await db.getMany(["new", "old", "n"]))]).toEqual([
        true,
        "v",
        "again",
        "2",
      ]);
      expect(await db.take({ prefix: "job", limit: 3 })).toEqual([{ key: "job3", value: "c" }]);
      const [name = ""] = readdirSync(directory).filter((one) => one.startsWith("receipts."));
      expect(readFileSync(join(directory, name)).includes("job1")).toBe(!isSecret);
    },
  );

  test.each(["before", "after"] as const)(
    "%s a batch, deleteRange counts every key",
    async (end) => {
      const { directory, arm } = await startFaulty(`if (n === 3) { ${ENDS[end]} }`);
      const db = await open(directory);
      await db.putMany(range(5000).map((at) => [`k${at}`, "v"] as const));
      await arm();
      expect([await db.deleteRange({ gt: "k0" }), db.isOwner]).toEqual([4999, true]);
      expect(await gather(db.keys())).toEqual(["k0"]);
    },
  );

  test("a resumed deleteRange does not delete later writes", async () => {
    const { directory, arm } = await startFaulty(`if (n === 3) { ${ENDS.after} }`);
    const db = await open(directory);
    await db.putMany(range(5000).map((at) => [`k${at}`, "5"] as const));
    await arm();
    const calls = [db.deleteRange({ prefix: "k" }), db.put("k0", "a"), db.increment("k999")];
    expect(await Promise.all(calls)).toEqual([5000, undefined, { value: 1 }]);
    expect([db.isOwner, await gather(db.keys())]).toEqual([true, ["k0", "k999"]]);
  });

  test.each([1, 1000])(
    "writes are applied once although the disk is too full for a file of %d write receipts",
    async (count) => {
      const { directory, arm } = await startFaulty(
        `if (n === 1) { globalThis.isFull = true; ${FULL} }
      if (Buffer.from(chunk).includes("last")) { ${ENDS.after} }`,
      );
      const db = await open(directory);
      await Promise.all(range(count).map(() => db.increment("n")));
      await arm();
      await expect(db.increment("n")).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
      const sent = await Promise.all([db.increment("n"), db.increment("last")]);
      expect(sent).toEqual([{ value: count + 1 }, { value: 1 }]);
      expect([await db.getMany(["n", "last"]), db.isOwner]).toEqual([[`${count + 1}`, "1"], true]);
    },
  );

  test("a write that the disk refused is not mistaken for a later one", async () => {
    const { directory, arm } = await startFaulty(
      // From the refusal on, no reply leaves the owner.
      `if (n === 1) {
        process.getBuiltinModule("net").Socket.prototype.write = () => true;
        const put = () => db.put("other", "v").catch(put);
        setImmediate(put);
        ${FULL}
      } ${ENDS.after}`,
    );
    const db = await open(directory);
    await arm();
    const stored = await db.put("k", "v").then(
      () => "v",
      (error) => error.outcome,
    );
    expect([stored, await db.get("other")]).toEqual([(await db.get("k")) ?? "not-applied", "v"]);
  });

  test.each(["before", "after"] as const)(
    "%s an append, a write is applied once even after further owners and a merge",
    async (end) => {
      const { directory, owner, arm } = await startFaulty(ENDS[end]);
      const follower = start(
        directory,
        `${OPEN} ${STAY} process.stdin.on("end", () => {
        db.increment("n").then(({ value }) => console.log(value), (error) => console.log(error.code));
        process.nextTick(() => process.kill(process.pid, "SIGSTOP"));
      });`,
      );
      await follower.line();
      await arm();
      follower.child.stdin?.end();
      await owner.exited;
      blockUntil(follower.child, "T");
      const alone = await Bitcask.open(directory);
      await alone.increment("n", 10);
      await alone.merge({ all: true });
      await alone.close();
      await (await open(directory)).close();
      const db = await open(directory);
      follower.child.kill("SIGCONT");
      expect([await follower.line(), await db.get("n")]).toEqual([
        end === "after" ? "1" : "11",
        "11",
      ]);
    },
  );

  test("transactions whose accepted commits were lost are retried if their reads have changed", async () => {
    const { directory, arm } = await startFaulty(
      `process.getBuiltinModule("child_process").execSync("sleep 0.3"); ${DIE}`,
    );
    const db = await open(directory);
    await db.putMany(
      [
        ["a", "old"],
        ["b", "old"],
      ],
      { ttlMs: 250 },
    );
    await arm();
    await Promise.all([
      db.update("a", () => "new", { ttlMs: 600_000 }),
      db.transaction(async (tx) => tx.get("b").then(() => tx.put("c", "new"))),
    ]);
    expect(await db.getMany(["a", "c"])).toEqual(["new", "new"]);
  });

  test("a write has an unknown outcome and is not repeated if the owner's write receipts are lost", async () => {
    const { directory, owner } = await startOwner();
    const db = await open(directory);
    freeze(owner);
    const sent = db.put("k", "v").catch((error: unknown) => error);
    await new Promise(setImmediate);
    for (const name of readdirSync(directory))
      if (/^lock\.\w+$/.test(name)) rmSync(join(directory, name));
    await kill(owner);
    expect(await sent).toMatchObject({ code: "BITCASK_OWNER_LOST", outcome: "unknown" });
    expect(await db.has("k")).toBe(false);
  });
});

test("acknowledged write receipts do not accumulate, and a change of owner leaves none behind", async () => {
  const { directory, owner, follower } = await openPair();
  const files = () => readdirSync(directory).filter((name) => /^(lock\.\w+$|receipts)/.test(name));
  for (const _ of range(50)) {
    await owner.put("job", "x".repeat(100_000));
    await follower.take({ prefix: "job" });
  }
  expect(readFileSync(join(directory, files()[0] ?? "")).length).toBeLessThan(1_500_000);
  await owner.close();
  expect(files()).toEqual([]);
});

test("a running owner removes values returned by take() from current and sealed write receipt files", async () => {
  let aheadMs = 0;
  const clock = {
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now() + aheadMs,
    schedule(delayMs: number, run: () => void) {
      const timer = setTimeout(run, delayMs === 60_000 ? 20 : delayMs);
      return () => clearTimeout(timer);
    },
  };
  const directory = newDirectory();
  const owner = await open(directory, { ports: { clock } });
  const follower = await open(directory, { timeoutMs: 4000 });
  writeFileSync(join(directory, "receipts.0123456789abcdef.1.read"), "secret");
  await owner.put("job", "secret");
  await follower.take({ prefix: "job" });
  await owner.merge({ all: true });
  const filesWithValue = () =>
    readdirSync(directory).filter((name) => readFileSync(join(directory, name)).includes("secret"));
  await expect
    .poll(filesWithValue, { timeout: 60_000 })
    .toEqual([expect.stringMatching(/^receipts/)]);
  aheadMs = 3_700_000;
  await expect.poll(filesWithValue, { timeout: 60_000 }).toEqual([]);
});

test("no expiry is reported twice if the owner ends during a sweep", async () => {
  const { owner, follower } = await openPair();
  const watch = follower.watch({ maxBufferedBytes: 64_000_000 });
  await watch.next();
  const own = owner.watch({ maxBufferedBytes: 64_000_000 });
  await own.next();
  await owner.putMany(
    range(20_000).map((at) => [`k${at}`, "v"] as const),
    { ttlMs: 1 },
  );
  while (!(await nextChange(own)).startsWith("expire"));
  await owner.close();
  const changes = new Set<string>();
  for (const _ of range(40_000)) changes.add(await nextChange(watch));
  await follower.merge();
  await follower.put("last", "v");
  expect([changes.size, await nextChange(watch)]).toEqual([40_000, "put last"]);
});
