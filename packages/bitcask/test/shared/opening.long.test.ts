import {
  cpSync,
  mkdirSync,
  readdirSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { Bitcask, deflateCodec } from "../../src/index.js";
import { openShared } from "../../src/shared/index.js";
import { Channel } from "../../src/shared/wire/channel.js";
import { connectTo, findEndpoints } from "../../src/shared/wire/endpoint.js";
import { MemoryFileSystem } from "../../src/testing/index.js";
import { LONG_TIMEOUT, newDirectory, open, openPair, range } from "./rig.js";

const key = (fill: number) => new Uint8Array(32).fill(fill);
const entriesOf = (directory: string) =>
  readdirSync(directory).filter((name) => name.startsWith("lock"));

test("when many handles open a new shared store concurrently, exactly one becomes the owner", async () => {
  const directory = join(newDirectory(), "new/store");
  const all = await Promise.all(range(6).map(() => open(directory)));
  await Promise.all(all.map((db) => db.increment("n")));
  expect(await all[0]?.get("n")).toBe("6");
  expect(all.filter((db) => db.isOwner).length).toBe(1);
  await Promise.all(all.map((db) => db.close()));
  expect(entriesOf(directory)).toEqual([]);
});

test("handles with equal options share the store until the last one is closed", async () => {
  const directory = newDirectory();
  const [first, second] = [
    await openShared(directory, LONG_TIMEOUT),
    await openShared(directory, LONG_TIMEOUT),
  ];
  await first.put("k", "v");
  await first.close();
  await expect(first.put("k", "w")).rejects.toMatchObject({
    code: "BITCASK_CLOSED",
    outcome: "not-applied",
  });
  expect([second.isOwner, await second.get("k")]).toEqual([true, Uint8Array.of(118)]);
  await second.close();
  await (await Bitcask.open(directory)).close();
});

test("paths of any length and spelling to the same directory reach the same owner", async () => {
  const root = newDirectory();
  const directory = join(root, "é".repeat(100), "x".repeat(200));
  const owner = await open(directory);
  symlinkSync(directory, join(root, "link"));
  for (const path of [join(root, "link"), `${directory}/../${"x".repeat(200)}/`])
    await (await open(path)).increment("n");
  expect([owner.isOwner, await owner.get("n")]).toEqual([true, "2"]);
});

test("stale directory entries do not block opening, and a copy of the directory is a separate store", async () => {
  const { directory, owner } = await openPair();
  await owner.put("k", "original");
  const copy = join(newDirectory(), "copy");
  cpSync(directory, copy, { recursive: true, filter: (path) => !path.endsWith(".shared") });
  for (const name of [...entriesOf(directory), "lock.0123456789abcdef.shared"])
    if (name.endsWith(".shared")) symlinkSync(join(directory, name), join(copy, name));
  writeFileSync(join(copy, "lock.fedcba9876543210.shared"), "");
  const other = await open(copy);
  await other.put("k", "copy");
  expect([other.isOwner, await owner.get("k"), entriesOf(copy).length]).toEqual([
    true,
    "original",
    2,
  ]);
});

test("a takeover neither creates a store nor adopts another directory", async () => {
  const { directory, owner, follower } = await openPair();
  await owner.close();
  renameSync(directory, join(newDirectory(), "moved"));
  mkdirSync(directory);
  await expect(follower.put("k", "v")).rejects.toMatchObject({
    code: "BITCASK_NOT_FOUND",
    outcome: "not-applied",
  });
  expect(readdirSync(directory)).toEqual([]);
});

test.runIf(process.platform === "linux")(
  "unverified connections are refused, and after too many only the directory's user can connect",
  async () => {
    const { directory, owner, follower } = await openPair();
    const [id = ""] = findEndpoints(directory);
    const greeted = async () => {
      const channel = new Channel((await connectTo(directory, id)).ref(), true);
      onTestFinished(() => channel.close());
      await channel.receive();
      return channel;
    };
    const stranger = await greeted();
    stranger.send([new Uint8Array(16), undefined, 1000, "member"]);
    expect([await stranger.receive(), await stranger.receive()]).toEqual([["access"], undefined]);

    const oldest = await greeted();
    for (const _ of range(256)) await greeted();
    expect(await oldest.receive()).toBeUndefined();
    const entry = statSync(join(directory, `lock.${id}.shared`));
    expect([entry.isSocket(), entry.mode & 0o777]).toEqual([true, 0o600]);
    for (const db of [follower, await open(directory)]) await db.increment("n");
    expect([owner.isOwner, await owner.get("n")]).toEqual([true, "2"]);
  },
);

describe("options", () => {
  test.each([
    [{ maxKeyBytes: 100 }, "maxKeyBytes is 65535 there and 100 here"],
    [{ ordered: false }, "ordered is true there and false here"],
    [{ index: "disk" }, 'index is "memory" there and "disk" here'],
    [{ compression: { codec: deflateCodec() } }, 'compression is "off" there and "codec 1" here'],
    [{ encryption: { keyId: 1, key: key(1) } }, "it has no encryption option"],
  ] as const)("that conflict are refused with the cause: %o", async (options, cause) => {
    const directory = newDirectory();
    await open(directory);
    await expect(open(directory, options)).rejects.toMatchObject({
      code: "BITCASK_INCOMPATIBLE",
      message: expect.stringContaining(cause),
    });
  });

  test("each handle has its own durability", async () => {
    const { directory, owner } = await openPair();
    const syncs = async () => (await owner.stats()).writes.syncs;
    const before = await syncs();
    await owner.put("k", "v");
    expect(await syncs()).toBe(before);
    await (await open(directory, { sync: "always" })).put("k", "v");
    expect(await syncs()).toBe(before + 1);
  });

  test("that cannot work are refused before anything is created", async () => {
    const directory = join(newDirectory(), "store");
    const refused = (options: object) => expect(openShared(directory, options)).rejects;
    await refused({ readOnly: true }).toThrow("a reader creates none");
    await refused({ ports: { fileSystem: new MemoryFileSystem() } }).toThrow("real file system");
    await refused({ timeoutMs: 0 }).toThrow(RangeError);
    await refused({ fsync: true }).toThrow("use sync");
    await refused({ createIfMissing: false }).toMatchObject({ code: "BITCASK_NOT_FOUND" });
    expect(readdirSync(join(directory, ".."))).toEqual([]);
  });
});

test("an encrypted shared store serves only handles that have its key, even in the owner's process", async () => {
  const directory = newDirectory();
  const opened = (encryption?: object) =>
    openShared(directory, { ...LONG_TIMEOUT, values: "string", encryption } as never);
  await using owner = await opened({ keyId: 1, key: key(1) });
  await owner.put("k", "secret");
  await expect(opened()).rejects.toMatchObject({
    code: "BITCASK_ENCRYPTION_KEY_MISSING",
    keyId: 1,
  });
  await expect(opened({ keyId: 1, key: key(2) })).rejects.toMatchObject({
    code: "BITCASK_ENCRYPTION_KEY_WRONG",
  });
  // A process that is about to change the key still has the old one.
  const rotating = await open(directory, { encryption: { keyId: 2, key } });
  await rotating.put("large", "x".repeat(300_000));
  expect([await rotating.get("k"), (await rotating.get("large"))?.length]).toEqual([
    "secret",
    300_000,
  ]);
});

describe("openShared combined with Bitcask.open", () => {
  test("Bitcask.open on a shared store suggests openShared or lockTimeoutMs, and can wait for it", async () => {
    const directory = newDirectory();
    const shared = await open(directory);
    await expect(Bitcask.open(directory)).rejects.toThrow(/holds it.*openShared.*lockTimeoutMs/);
    await expect(Bitcask.open(directory, { lockTimeoutMs: 10 })).rejects.toMatchObject({
      code: "BITCASK_LOCKED",
    });
    await expect(Bitcask.open(directory, { lockTimeoutMs: -1 })).rejects.toThrow(RangeError);
    const waiting = Bitcask.open(directory, { lockTimeoutMs: 120_000 });
    await shared.close();
    await (await waiting).close();
  });

  test("openShared on an exclusively opened store fails with an explanation, or waits for the lock", async () => {
    const directory = newDirectory();
    const exclusive = await Bitcask.open(directory);
    await expect(open(directory, { lockTimeoutMs: 0 })).rejects.toMatchObject({
      code: "BITCASK_LOCKED",
      message: expect.stringContaining("does not share"),
    });
    const waiting = open(directory);
    await exclusive.close();
    expect((await waiting).isOwner).toBe(true);
  });
});
