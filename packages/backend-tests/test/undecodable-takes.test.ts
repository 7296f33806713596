/** A `take` returns the entries that decode, and leaves the others stored, on every backend. */
import { beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { BACKENDS, type Db, type ViewOf } from "./backends.js";

const DECODE_FAILED = { code: expect.stringMatching(/_DECODE_FAILED$/), outcome: "not-applied" };
const ignore = (): void => {};
const valuesOf = (entries: readonly { value: unknown }[]) => entries.map(({ value }) => value);

describe.each(Object.entries(BACKENDS))("on the %s", (name, start) => {
  let view: ViewOf;
  let json: Db;
  let numbers: Db;
  let prefix = "";
  beforeAll(async () => {
    const backend = await start();
    view = backend.view;
    [json, numbers] = [view("json"), view(z.number())];
    return backend.close;
  }, 120_000);
  beforeEach(({ task }) => void (prefix = `${task.id}/`));

  const keyAt = (at: number): string => prefix + String(at).padStart(3, "0");
  const store = (values: unknown[]) => json.putMany(values.map((one, at) => [keyAt(at), one]));
  async function stored(): Promise<unknown[]> {
    const values = [];
    for await (const value of json.values({ prefix })) values.push(value);
    return values;
  }

  test("an undecodable entry is left untouched, with a warning", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await store([0, "bad", 2]);
    const before = await json.getEntry(keyAt(1));
    expect(valuesOf(await numbers.take({ prefix, limit: 100 }))).toEqual([0, 2]);
    expect(await stored()).toEqual(["bad"]);
    expect(await json.getEntry(keyAt(1))).toEqual(before);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(keyAt(1)), "TitanValueWarning");
  });

  test.each([false, true])("undecodable entries block no others (reverse: %s)", async (reverse) => {
    await store(["a", "b", 2, "c", "d"]);
    const onError = vi.fn();
    expect(valuesOf(await numbers.take({ prefix, reverse, onError }))).toEqual([2]);
    expect(onError).toHaveBeenCalledTimes(2);
    expect(await stored()).toEqual(["a", "b", "c", "d"]);
  });

  test("a take that finds only undecodable entries fails, and gets them once they are mended", async () => {
    await store(["bad"]);
    await expect(numbers.take({ prefix, waitMs: 60_000 })).rejects.toMatchObject(DECODE_FAILED);
    expect(await stored()).toEqual(["bad"]);
    const waiting = numbers.take({ prefix, waitMs: 60_000 });
    await store([7]);
    expect(valuesOf(await waiting)).toEqual([7]);
  });

  test("a text view leaves a key or value that is not UTF-8", async () => {
    const bytes = view("bytes");
    await bytes.put(keyAt(0), Uint8Array.of(255));
    await bytes.put(Buffer.concat([Buffer.from(prefix), Uint8Array.of(255)]), Uint8Array.of(49));
    await json.put(keyAt(1), 1);
    const taken = await view("string").take({ prefix, limit: 9, onError: ignore });
    expect([valuesOf(taken), await bytes.count({ prefix })]).toEqual([["1"], 2]);
  });

  test("competing takers get each entry once, with or without holdMs", async () => {
    const values = Array.from({ length: 60 }, (_, at) => (at % 7 === 0 ? "bad" : at));
    await store(values);
    const taken: number[] = [];
    const drain = async (holdMs: number | undefined, at: number): Promise<void> => {
      for (;;) {
        const entries = await numbers.take({ prefix, limit: at + 1, holdMs, onError: ignore });
        if (entries.length === 0) return;
        taken.push(...(valuesOf(entries) as number[]));
      }
    };
    await Promise.all([undefined, 600_000, undefined, undefined].map(drain));
    expect(taken.sort((a, b) => a - b)).toEqual(values.filter((value) => value !== "bad"));
    expect((await stored()).filter((value) => value === "bad")).toHaveLength(9);
  });

  // The embedded store decodes and removes in one step, so nothing can come in between.
  test.skipIf(name === "store")("a value that is written during a take is not lost", async () => {
    await store([1, 2]);
    let written: Promise<unknown> | undefined;
    const first = await view({
      name: "number",
      encode: () => new Uint8Array(),
      decode: (bytes: Uint8Array) => {
        written ??= json.put(keyAt(0), 3);
        return Number(Buffer.from(bytes).toString());
      },
    }).take({ prefix, limit: 9 });
    await written;
    const all = valuesOf([...first, ...(await numbers.take({ prefix, limit: 9 }))]);
    // The first value is either taken before the write, or replaced by it.
    expect(all.filter((value) => value !== 1)).toEqual([2, 3]);
  });
});
