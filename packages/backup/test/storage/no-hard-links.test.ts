import { existsSync, linkSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import type * as fs from "node:fs/promises";
import { link } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { listNames, readObject } from "../../src/model/storage.js";
import { DirectoryStorage } from "../../src/storage/directory-storage.js";

/** The writer that reaches this rename stops forever, as if it had crashed. */
const crash = vi.hoisted(() => ({ atRename: 0, onCrash: (): void => {} }));

const refusal = vi.hoisted(() => ({ code: "EPERM" }));

vi.mock("node:fs/promises", async (original) => {
  const real = await original<typeof fs>();
  return {
    ...real,
    link: vi.fn((_from: string, to: string) => {
      // The kernel reports a taken name before it asks an rclone mount for the link.
      const code = refusal.code === "EIO" && existsSync(to) ? "EEXIST" : refusal.code;
      return Promise.reject(Object.assign(new Error("no hard links"), { code }));
    }),
    rename: (from: string, to: string) => {
      crash.atRename -= 1;
      return crash.atRename === 0 ? new Promise(() => crash.onCrash()) : real.rename(from, to);
    },
  };
});

function newStorage() {
  const directory = mkdtempSync(join(tmpdir(), "titan-no-links-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const storage = new DirectoryStorage(directory);
  const read = async () => (await readObject(storage, "k"))?.toString();
  return { directory, storage, read };
}

test.each([
  [1, "second"],
  [2, "second"],
  [3, "first"],
])(
  "without hard links, a crash at rename %i leaves no object and does not block other writers",
  async (atRename, winner) => {
    const { storage, read } = newStorage();
    await new Promise<void>((onCrash) => {
      Object.assign(crash, { atRename, onCrash });
      void storage.create("k", Buffer.from("first"));
    });
    expect([await listNames(storage), await read()]).toEqual([[], undefined]);
    expect(await storage.create("k", Buffer.from("second"))).toBe(winner === "second");
    expect(await read()).toBe(winner);
  },
);

test("without hard links, exactly one of several concurrent writers creates the object", async () => {
  const { directory, storage, read } = newStorage();
  const texts = "a b c d e f g h".split(" ");
  const results = await Promise.all(texts.map((one) => storage.create("k", Buffer.from(one))));
  expect(texts.filter((_, at) => results[at])).toEqual([await read()]);
  expect(readdirSync(directory)).toEqual(["k"]);
});

test("an object is created once on an rclone mount, which refuses a link with EIO", async () => {
  refusal.code = "EIO";
  onTestFinished(() => void (refusal.code = "EPERM"));
  const { storage, read } = newStorage();
  expect(await storage.create("k", Buffer.from("first"))).toBe(true);
  expect(await storage.create("k", Buffer.from("second"))).toBe(false);
  expect(await read()).toBe("first");
});

const IO_ERROR = Object.assign(new Error("i/o error"), { code: "EIO" });

test("a link that was made despite EIO is not reported as another writer's object", async () => {
  vi.mocked(link).mockImplementationOnce((from, to) => {
    linkSync(from, to);
    return Promise.reject(IO_ERROR);
  });
  await expect(newStorage().storage.create("k", Buffer.from("first"))).rejects.toThrow("i/o error");
});

test("a link is retried after a transient EIO", async () => {
  const retry = vi.fn<typeof link>(async (from, to) => linkSync(from, to));
  vi.mocked(link).mockRejectedValueOnce(IO_ERROR).mockImplementationOnce(retry);
  expect(await newStorage().storage.create("k", Buffer.from("first"))).toBe(true);
  expect(retry).toHaveResolved();
});
