/** Transactions and watches give the same results on the store, the test server and a cluster. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { TitanClient, Transaction, WatchEvent } from "@titan/client";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { z } from "zod";
import {
  type Account,
  changeEmail,
  openAccount,
  openBank,
  relay,
  total,
  transfer,
} from "../../../examples/bank.js";
import { BACKENDS, startCluster, type ViewOf } from "./backends.js";

const { node: _, ...IN_PROCESS } = BACKENDS;
const TARGETS = { ...IN_PROCESS, cluster: startCluster };
const range = (length: number) => Array.from({ length }, (_, at) => at);
const failure = (code: string) => ({
  code: expect.stringMatching(new RegExp(`^(BITCASK|CLIENT)_${code}$`)),
  outcome: "not-applied",
});
const messageOf = (call: Promise<unknown>) =>
  call.then(
    () => "ok",
    ({ message }: Error) => message,
  );

async function keysOf(entries: AsyncIterable<{ key: string }>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of entries) keys.push(key);
  return keys;
}

describe.each(Object.entries(TARGETS))("on the %s", (name, start) => {
  const refusal = (reason: string) =>
    name.endsWith("store") ? failure(reason) : { reason, outcome: "not-applied" };
  let view: ViewOf;
  let db: TitanClient<number>;
  const stored = (...keys: string[]) => db.getMany(keys, { consistent: true });
  const seed = (values: Record<string, number>) =>
    db.batch(Object.entries(values).map(([key, value]) => ({ type: "put", key, value })));

  beforeAll(async () => {
    const backend = await start();
    view = backend.view;
    db = view("json") as TitanClient<number>;
    return backend.close;
  });
  // This would also wait for any lock that an earlier test has left.
  beforeEach(async () => void (await db.deleteRange({ prefix: "" })));

  test("the bank example preserves its total balance, unique email addresses and outbox", async () => {
    const bank = await openBank(view("json"));
    await Promise.all(
      range(6).map((id) => openAccount(bank, { id: `${id}`, email: `${id}@x`, balance: 100 })),
    );
    const claims = await Promise.all(
      range(3).map((id) => messageOf(changeEmail(bank, `${id}`, "New@x"))),
    );
    expect(claims.toSorted()).toEqual(["New@x is taken", "New@x is taken", "ok"]);
    await openAccount(bank, { id: "6", email: `${claims.indexOf("ok")}@x`, balance: 0 });

    const orders = range(12).map((at) => ({
      id: `t${at}`,
      from: `${at % 6}`,
      to: `${(at + 1 + (at % 4)) % 6}`,
      amount: 1 + at,
    }));
    let made: boolean[] | undefined;
    const audit = async (): Promise<void> => {
      expect(await total(bank)).toBe(600);
      const keys = range(6).map((id) => `accounts#r#s:${id}`);
      const accounts = await bank.db
        .view<Account>({ values: "json" })
        .getMany(keys, { consistent: true });
      expect(accounts.reduce((sum, one) => sum + one!.balance, 0)).toBe(600);
      if (made === undefined) await yieldToEventLoop().then(audit);
    };
    const transfers = Promise.all([...orders, ...orders].map((order) => transfer(bank, order)));
    await Promise.all([audit(), transfers.then((all) => (made = all))]);
    expect(made?.filter(Boolean)).toHaveLength(12);
    const published: string[] = [];
    while ((await relay(bank, (id) => published.push(id))) > 0);
    expect(published.toSorted()).toEqual(orders.map(({ id }) => id).toSorted());

    const amount = (await bank.accounts.get("0"))!.balance;
    const spent = ["x", "y"].map((id) =>
      messageOf(transfer(bank, { id, from: "0", to: "6", amount })),
    );
    expect((await Promise.all(spent)).toSorted()).toEqual(["insufficient funds", "ok"]);
    expect(await total(bank)).toBe(600);
  });

  test("reads see the transaction's own writes, and the last write to a key wins", async () => {
    await seed({ a: 1, b: 2, d: 4 });
    const seen = await db.transaction(async (tx) => {
      for (const key of ["a", "a", "b"]) tx.delete(key);
      tx.put("b", 20);
      tx.put("c", 30, { ttlMs: 600_000 });
      const last = await keysOf(tx.entries({ reverse: true, limit: 2 }));
      return [
        await tx.getMany(["a", "b", "b"]),
        await keysOf(tx.entries()),
        last,
        await db.get("b"),
      ];
    });
    expect(seen).toEqual([[undefined, 20, 20], ["b", "c", "d"], ["d", "c"], 2]);
    expect(await stored("a", "b", "c")).toEqual([undefined, 20, 30]);
    expect((await db.getEntry("c"))?.ttlMs).toBeGreaterThan(400_000);
  });

  test.each<[string, (tx: Transaction<number>) => unknown, () => Promise<unknown>, number]>([
    ["a deleted key", (tx) => tx.get("k1"), () => db.delete("k1"), 2],
    ["a created key", (tx) => tx.get("k2"), () => db.put("k2", 0), 2],
    ["a phantom", (tx) => keysOf(tx.entries({ prefix: "k" })), () => db.put("k2", 0), 2],
    ["a key in an empty range", (tx) => tx.entries({ gt: "z" }).next(), () => db.put("zz", 0), 2],
    ["a change in a range", (tx) => keysOf(tx.entries()), () => db.increment("k3"), 2],
    ["a key past the limit", (tx) => keysOf(tx.entries({ limit: 1 })), () => db.put("k2", 0), 1],
    ["a key that is only written", (tx) => tx.get("k1"), () => db.put("runs", 0), 1],
  ])("%s decides whether the callback runs again", async (_, read, change, runs) => {
    await seed({ k1: 1, k3: 3 });
    await db.transaction(async (tx) => {
      await read(tx);
      if (tx.attempt === 1) await change();
      tx.put("runs", tx.attempt);
    });
    expect(await db.get("runs")).toBe(runs);
  });

  test("a callback that throws writes nothing, and its error is discarded if its reads were stale", async () => {
    await seed({ a: 1, b: 1 });
    const mine = new Error("mine");
    const call = db.transaction(async (tx) => {
      const a = await tx.get("a");
      if (tx.attempt === 1) await seed({ a: 2, b: 2 });
      tx.put("c", 1);
      throw a === (await tx.get("b")) ? mine : new Error("inconsistent");
    });
    await expect(call).rejects.toBe(mine);
    expect(await db.get("c")).toBeUndefined();
  });

  test("a transaction whose callback never returns ends on timeout or abort", async () => {
    const hang = (tx: Transaction<number>) => new Promise(() => tx.put("a", 1));
    await expect(db.transaction(hang, { timeoutMs: 10 })).rejects.toMatchObject(failure("TIMEOUT"));
    const signal = AbortSignal.timeout(5);
    await expect(db.transaction(hang, { signal })).rejects.toMatchObject(failure("ABORTED"));
    expect(await db.get("a")).toBeUndefined();
  });

  test("a nested transaction, a missing await and use of tx after the transaction has ended are refused", async () => {
    const misused = refusal("TRANSACTION_MISUSED");
    const nested = db.transaction(async (tx) => {
      tx.put("a", (await tx.get("a")) ?? 1);
      await view("json").transaction((inner) => inner.put("b", 1));
    });
    await expect(nested).rejects.toMatchObject(misused);
    const unawaited = db.transaction((tx) => {
      void ["a", "b"].map(async (key) => tx.put(key, (await tx.get(key)) ?? 1));
    });
    await expect(unawaited).rejects.toMatchObject(misused);
    const leaked = await db.transaction((tx) => tx);
    expect(() => leaked.put("a", 1)).toThrow(expect.objectContaining(misused));
    await expect(leaked.get("a")).rejects.toMatchObject(misused);
    expect(await stored("a", "b")).toEqual([undefined, undefined]);
  });

  test("a timer set in a callback can start an independent transaction, which survives the outer one's failure", async () => {
    const flush = (independent: boolean) =>
      new Promise((resolve) => {
        setTimeout(() => resolve(db.transaction((tx) => tx.put("b", 2), { independent })));
      });
    await expect(db.transaction(() => flush(false))).rejects.toThrow("{ independent: true }");
    const outer = db.transaction(async (tx) => {
      tx.put("a", 1);
      await flush(true);
      throw new Error("undone");
    });
    await expect(outer).rejects.toThrow("undone");
    expect([await db.get("a"), await db.get("b")]).toEqual([undefined, 2]);
    await expect(flush("yes" as never)).rejects.toThrow(TypeError);
  });

  test("a watch shows each caller's awaited transactions and puts in their order", async () => {
    await using watch = db.watch({ prefix: "{log}" });
    await watch.next();
    const write = async (caller: number): Promise<void> => {
      for (const step of [0, 2, 4]) {
        await db.transaction((tx) => [tx.put(`far${caller}`, 0), tx.put(`{log}${caller}`, step)]);
        await db.put(`{log}${caller}:after`, step + 1);
      }
    };
    await Promise.all(range(3).map(write));
    const seen = range(3).map((): number[] => []);
    for await (const event of watch) {
      if (event.type === "put") seen[Number(event.key[5])]?.push(event.value);
      if (seen.flat().length === 18) break;
    }
    expect(seen).toEqual(range(3).map(() => range(6)));
  });

  test("keepTtl keeps the key's TTL at that point of the transaction, and reads show it", async () => {
    const HOUR = 3_600_000;
    const keep = { initialTtlMs: 9 * HOUR };
    const hours = (entry?: { ttlMs?: number }) => entry?.ttlMs && Math.round(entry.ttlMs / HOUR);
    const expected = { deleted: 9, forever: undefined, new: 9, own: 3, plain: undefined, timed: 1 };
    await seed({ forever: 0 });
    for (const key of ["deleted", "own", "timed"]) await db.put(key, 0, { ttlMs: HOUR });
    await db.transaction(async (tx) => {
      tx.delete("deleted");
      expect(await tx.getEntry("deleted")).toBeUndefined();
      tx.put("own", 0, { ttlMs: 3 * HOUR });
      tx.put("plain", 0, { keepTtl: true });
      for (const key of Object.keys(expected)) tx.put(key, 1, keep);
      expect(() => tx.put("a", 1, { keepTtl: true, ttlMs: 1 })).toThrow(TypeError);
      for (const [key, left] of Object.entries(expected)) {
        expect([key, hours(await tx.getEntry(key))]).toEqual([key, left]);
      }
      const listed = [];
      for await (const entry of tx.entries()) listed.push([entry.key, hours(entry)]);
      expect(listed).toEqual(Object.entries(expected));
    });
    await db.transaction((tx) => tx.put("timed", 1, { keepTtl: true }));
    for (const [key, left] of Object.entries(expected)) {
      const entry = await db.getEntry(key);
      expect([key, entry?.value, hours(entry)]).toEqual([key, 1, left]);
    }
  });

  test("invalid arguments and values write nothing", async () => {
    await expect(db.transaction([] as never)).rejects.toThrow(TypeError);
    await expect(db.transaction(() => 1, { timeout: 1 } as never)).rejects.toThrow("timeoutMs");
    await view("string").put("text", "{");
    const typed = view(z.number());
    const writes = typed.transaction((tx) => [tx.put("a", 1), tx.put("b", "2")]);
    await expect(writes).rejects.toThrow(TypeError);
    const reads = typed.transaction((tx) => Promise.all([tx.get("a"), tx.get("text")]));
    await expect(reads).rejects.toMatchObject(failure("DECODE_FAILED"));
    expect(await db.get("a")).toBeUndefined();
  });

  test("a transaction can hold hundreds of keys, and a transaction that exceeds the limits writes nothing", async () => {
    const keys = range(200).map((at) => `k${at}`);
    await db.transaction(async (tx) =>
      (await tx.getMany(keys)).map((_, at) => tx.put(keys[at]!, at)),
    );
    const value = new Uint8Array(2 ** 20);
    const large = view("bytes").transaction((tx) => keys.map((key) => tx.put(key, value)));
    await expect(large).rejects.toMatchObject(refusal("TRANSACTION_TOO_LARGE"));
    expect(await stored(...keys)).toEqual(range(200));
    expect(await db.transaction((tx) => keysOf(tx.entries()))).toEqual(keys.toSorted());
  });

  test("a transaction that keeps conflicting fails with an error that names the contended key", async () => {
    const call = db.transaction(
      async (tx) => {
        await tx.getMany(["quiet", "busy"]);
        tx.put("a", (await db.increment("busy")).value);
      },
      { maxAttempts: 2 },
    );
    await expect(call).rejects.toMatchObject(refusal("CONFLICT"));
    await expect(call).rejects.toThrow('conflicts on "busy".');
  });

  test("100 concurrent transactions on one key each commit exactly once", async () => {
    const next = async (tx: Transaction<number>) => {
      const count = (await tx.get("a")) ?? 0;
      tx.put("a", count + 1);
      return count;
    };
    const counts = await Promise.all(
      range(100).map(() => db.transaction(next, { timeoutMs: 120_000 })),
    );
    expect(counts.toSorted((a, b) => a - b)).toEqual(range(100));
  });

  test("a watch shows initial entries, committed changes and expiry", async () => {
    await seed({ wa: 1, wb: 2, x: 0 });
    await using watch = db.watch({ prefix: "w", initial: true, progressIntervalMs: 600_000 });
    const next = async (count: number): Promise<string[]> => {
      const lines: string[] = [];
      while (lines.length < count) {
        const event: WatchEvent<number> = (await watch.next()).value;
        if (event.type === "progress") continue;
        expect(event).toMatchObject({ shard: expect.any(Number), revision: expect.any(Number) });
        lines.push(`${event.type} ${event.key}${event.type === "put" ? `=${event.value}` : ""}`);
      }
      return lines.toSorted();
    };
    expect(await next(2)).toEqual(["put wa=1", "put wb=2"]);
    expect((await watch.next()).value.type).toBe("progress");
    await db.transaction(async (tx) => {
      await tx.get("x");
      if (tx.attempt === 1) await db.increment("x");
      for (const key of ["wa", "wb", "wnone"]) tx.delete(key);
      tx.put("wb", 10 * tx.attempt);
    });
    expect(await next(2)).toEqual(["delete wa", "put wb=20"]);
    await db.expire("wb", 20);
    expect(await next(2)).toEqual(["expire wb", "put wb=20"]);
  });
});
