/** Leases, against a store whose time is the test's and whose answers can be lost. */
import { beforeEach, describe, expect, test } from "vitest";
import {
  type LeaseCalls,
  MAX_LEASE_KEYS,
  MAX_LEASE_PUTS,
  RenewedLease,
} from "../src/features/locks/lease.js";
import type { CasRequest } from "../src/index.js";
import { ClientError } from "../src/model/errors.js";
import { NodeLikeClock } from "./fakes/timers.js";

const TTL_MS = 9_000;

interface Stored {
  readonly value: Uint8Array;
  readonly revision: number;
  readonly endsAtMs: number;
}

class Store {
  readonly clock = new NodeLikeClock();
  /** Fates of the next calls: fails before it does something, or behind it, or permanently. */
  readonly fates: ("before" | "behind" | "refused" | "closed" | "hangs" | "done")[] = [];
  writes = 0;
  #revision = 0;
  #sleptMs = 0;
  readonly #stored = new Map<string, Stored>();

  readonly calls = {
    put: async (key: string, value: Uint8Array, { ttlMs = 0 } = {}) =>
      this.#answer(() => ({ revision: this.put(key, value, ttlMs) })),
    getEntry: async (key: string) =>
      this.#answer(() => {
        const entry = this.#entry(key);
        return entry && { key, ...entry };
      }),
    cas: async (key: string, request: CasRequest<Uint8Array>) =>
      this.#answer(() => this.#cas(key, request)),
  } as unknown as LeaseCalls;

  /** As somebody else would. */
  put(key: string, value: Uint8Array, ttlMs = 1e9): number {
    this.writes += 1;
    this.#revision += 1;
    const endsAtMs = this.#nowMs() + ttlMs;
    this.#stored.set(key, { value, revision: this.#revision, endsAtMs });
    return this.#revision;
  }

  /** The machine of the lease's owner sleeps: its monotonic clock stands still. */
  sleep(forMs: number): void {
    this.#sleptMs += forMs;
    this.clock.jumpWall(forMs);
  }

  #nowMs(): number {
    return this.clock.monotonicMs() + this.#sleptMs;
  }

  valueOf(key: string): string | undefined {
    const entry = this.#entry(key);
    return entry && Buffer.from(entry.value).toString();
  }

  #entry(key: string): Stored | undefined {
    const entry = this.#stored.get(key);
    return entry !== undefined && entry.endsAtMs > this.#nowMs() ? entry : undefined;
  }

  #cas(key: string, { expected, value, ttlMs }: CasRequest<Uint8Array>) {
    const entry = this.#entry(key);
    if (typeof expected !== "object") throw new Error("not of a lease");
    const isMet =
      "revision" in expected
        ? entry?.revision === expected.revision
        : entry !== undefined && Buffer.from(entry.value).equals(expected.value);
    if (!isMet) return { applied: false };
    if (value !== undefined) return { applied: true, revision: this.put(key, value, ttlMs) };
    this.#stored.delete(key);
    return { applied: true, revision: this.#revision };
  }

  async #answer<Result>(work: () => Result): Promise<Result> {
    const fate = this.fates.shift() ?? "done";
    if (fate === "hangs") return new Promise(() => {});
    if (fate === "before") throw failed("unknown");
    if (fate === "refused") throw failed("not-applied");
    if (fate === "closed") throw failed("unknown", "CLIENT_CLOSED");
    const result = work();
    if (fate === "behind") throw failed("unknown");
    return result;
  }
}

function failed(
  outcome: "unknown" | "not-applied",
  code: "CLIENT_UNAVAILABLE" | "CLIENT_CLOSED" = "CLIENT_UNAVAILABLE",
): ClientError {
  return new ClientError({ code, outcome, message: "as the test wants it" });
}

let store: Store;
let lease: RenewedLease<string>;

beforeEach(() => {
  store = new Store();
  lease = leaseOf();
});

function leaseOf(): RenewedLease<string> {
  const { calls, clock } = store;
  return new RenewedLease<string>(TTL_MS, {
    calls,
    clock,
    holdings: new Set(),
    usedAtMs: () => clock.monotonicMs(),
    encode: (text) => Buffer.from(text),
  });
}

/** As if its process had ended. */
function forsake(): void {
  store.fates.push(...Array.from({ length: 1_000 }, () => "before" as const));
}

describe("a lease", () => {
  test("keeps its keys while its owner is alive, and no longer", async () => {
    await lease.put("a", "1");
    await lease.put("b", "2");
    await store.clock.advanceAsync(60_000);
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual(["1", "2"]);
    forsake();
    await store.clock.advanceAsync(TTL_MS);
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual([undefined, undefined]);
    expect(lease.signal.aborted).toBe(true);
  });

  test("keeps a key whose unanswered renewal arrives just before the next one", async () => {
    await lease.put("a", "1");
    store.fates.push("before");
    const getEntry = store.calls.getEntry.bind(store.calls);
    store.calls.getEntry = async (key) => {
      store.calls.getEntry = getEntry;
      const entry = await getEntry(key);
      store.put("a", Buffer.from("1"), TTL_MS);
      return entry;
    };
    await store.clock.advanceAsync(60_000);
    expect(store.valueOf("a")).toBe("1");
  });

  test("keeps a key whose unanswered put arrives after its retry", async () => {
    store.fates.push("before");
    await lease.put("a", "1").catch(() => lease.put("a", "1"));
    store.put("a", Buffer.from("1"), TTL_MS);
    await store.clock.advanceAsync(60_000);
    expect(store.valueOf("a")).toBe("1");
  });

  test("notifies its owner before its keys can expire", async () => {
    await lease.put("a", "1");
    forsake();
    const gone = { atMs: 0 };
    lease.signal.addEventListener("abort", () => {
      gone.atMs = store.clock.monotonicMs();
      expect(store.valueOf("a")).toBe("1");
    });
    await store.clock.advanceAsync(60_000);
    expect(gone.atMs).toBeLessThan(TTL_MS);
  });

  test("notifies its owner soon after a suspension in which its keys expired", async () => {
    await lease.put("a", "1");
    await store.clock.advanceAsync(1_000);
    store.sleep(10 * TTL_MS);
    await store.clock.advanceAsync(2_000);
    expect(lease.signal.aborted).toBe(true);
  });

  test("ends if a key expires in a suspension while its first put is answered late", async () => {
    const put = store.calls.put.bind(store.calls);
    store.calls.put = async (...args) => {
      const written = await put(...args);
      store.clock.advance(0.7 * TTL_MS);
      store.sleep(10 * TTL_MS);
      return written;
    };
    await lease.put("a", "1");
    expect(lease.signal.aborted).toBe(true);
  });

  test("renews each key only one extra time when the wall clock jumps forward", async () => {
    const keys = Array.from({ length: 100 }, (_, n) => `${n}`);
    for (const key of keys) {
      await lease.put(key, "1");
      await store.clock.advanceAsync(1);
    }
    store.writes = 0;
    store.clock.jumpWall(365 * 86_400_000);
    await store.clock.advanceAsync(2_000);
    expect(store.writes).toBe(keys.length);
    await store.clock.advanceAsync(5 * TTL_MS);
    expect([lease.keys.length, lease.signal.aborted]).toEqual([keys.length, false]);
  });

  test("renews each key three times within its TTL, however often others are written", async () => {
    await lease.put("a", "1");
    for (let turn = 0; turn < 100; turn += 1) {
      await store.clock.advanceAsync(TTL_MS / 10);
      await lease.put("b", `${turn}`);
    }
    expect(store.valueOf("a")).toBe("1");
    expect(lease.signal.aborted).toBe(false);
  });

  test("tolerates lost responses, whether or not the renewal was applied", async () => {
    await lease.put("a", "1");
    store.fates.push("before", "behind", "refused");
    await store.clock.advanceAsync(TTL_MS * 10);
    expect(store.valueOf("a")).toBe("1");
    expect(lease.signal.aborted).toBe(false);
  });

  test("gives up a key that another writer has overwritten, and keeps its other keys", async () => {
    await lease.put("a", "1");
    await lease.put("b", "2");
    store.put("a", Buffer.from("another's"));
    await store.clock.advanceAsync(TTL_MS);
    expect(lease.keys).toEqual(["b"]);
    await lease.revoke();
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual(["another's", undefined]);
  });

  test("gives up a key that was overwritten while a renewal went unanswered", async () => {
    await lease.put("a", "1");
    store.fates.push("before");
    await store.clock.advanceAsync(TTL_MS / 3);
    store.put("a", Buffer.from("another's"));
    await store.clock.advanceAsync(TTL_MS);
    expect(lease.keys).toEqual([]);
    expect(store.valueOf("a")).toBe("another's");
  });

  test("keeps the newest value of a key that is written while it is renewed", async () => {
    await lease.put("a", "1");
    const renewal = store.clock.advanceAsync(TTL_MS / 3);
    await lease.put("a", "2");
    await renewal;
    await store.clock.advanceAsync(TTL_MS * 2);
    expect(store.valueOf("a")).toBe("2");
  });

  test("keeps a key whose first write was applied but lost its response", async () => {
    store.fates.push("behind");
    await expect(lease.put("a", "1")).rejects.toMatchObject({ outcome: "unknown" });
    await store.clock.advanceAsync(TTL_MS * 2);
    expect([lease.keys, store.valueOf("a")]).toEqual([["a"], "1"]);
  });

  test("does not count a key that was certainly not written", async () => {
    store.fates.push("refused");
    await expect(lease.put("a", "1")).rejects.toMatchObject({ outcome: "not-applied" });
    expect(lease.keys).toEqual([]);
    expect(store.clock.timerCount).toBe(0);
  });

  test("keeps a key's value if a later write is known not to have been applied", async () => {
    await lease.put("a", "1");
    store.fates.push("refused");
    await expect(lease.put("a", "2")).rejects.toMatchObject({ outcome: "not-applied" });
    await store.clock.advanceAsync(TTL_MS * 2);
    expect(store.valueOf("a")).toBe("1");
  });

  test("keeps its old value if a later write got no response and was not applied", async () => {
    await lease.put("a", "1");
    store.fates.push("before");
    await expect(lease.put("a", "2")).rejects.toMatchObject({ outcome: "unknown" });
    await store.clock.advanceAsync(TTL_MS * 2);
    expect([lease.keys, store.valueOf("a")]).toEqual([["a"], "1"]);
    store.fates.push("behind");
    await expect(lease.put("a", "3")).rejects.toMatchObject({ outcome: "unknown" });
    await store.clock.advanceAsync(TTL_MS * 2);
    expect([lease.keys, store.valueOf("a")]).toEqual([["a"], "3"]);
    await lease.revoke();
    expect(store.valueOf("a")).toBeUndefined();
  });

  test("keeps its value if a write is refused while a renewal's outcome is unknown", async () => {
    await lease.put("a", "1");
    store.fates.push("before", "refused");
    await store.clock.advanceAsync(TTL_MS / 3);
    await expect(lease.put("a", "2")).rejects.toMatchObject({ outcome: "not-applied" });
    await store.clock.advanceAsync(TTL_MS * 2);
    expect([lease.keys, store.valueOf("a")]).toEqual([["a"], "1"]);
  });

  test("adds a key again if an operation before its put removed it", async () => {
    await lease.put("a", "1");
    await Promise.all([lease.delete("a"), lease.put("a", "2")]);
    store.fates.push("refused");
    await Promise.allSettled([lease.put("b", "1"), lease.put("b", "2")]);
    await store.clock.advanceAsync(TTL_MS * 2);
    expect(lease.keys).toEqual(["a", "b"]);
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual(["2", "2"]);
    await lease.revoke();
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual([undefined, undefined]);
  });

  test("renews its keys while a write of another one hangs", async () => {
    await lease.put("a", "1");
    store.fates.push("hangs");
    void lease.put("b", "1");
    await store.clock.advanceAsync(TTL_MS * 3);
    expect([lease.signal.aborted, store.valueOf("a")]).toEqual([false, "1"]);
  });

  test("removes its keys when it is revoked, and accepts no new ones afterwards", async () => {
    await lease.put("a", "1");
    await lease.put("b", "2");
    expect(await lease.delete("b")).toBe(true);
    expect(await lease.delete("c")).toBe(false);
    await Promise.all([lease.revoke(), lease.revoke()]);
    expect([store.valueOf("a"), store.valueOf("b")]).toEqual([undefined, undefined]);
    expect(store.clock.timerCount).toBe(0);
    await expect(lease.put("a", "1")).rejects.toMatchObject({
      code: "CLIENT_CLOSED",
      outcome: "not-applied",
    });
  });

  test("leaves no key behind from a put that was in progress when it was revoked", async () => {
    await Promise.allSettled([lease.put("a", "1"), lease.revoke()]);
    expect(store.valueOf("a")).toBeUndefined();
  });

  test("ends when its client closes, without waiting for its keys to expire", async () => {
    await lease.put("a", "1");
    store.fates.push("closed");
    await store.clock.advanceAsync(TTL_MS / 3);
    expect(lease.signal.aborted).toBe(true);
    expect(store.clock.timerCount).toBe(0);
  });

  test("bounds the queued puts of a key, and accepts more afterwards", async () => {
    store.fates.push("hangs");
    const waiting = Array.from({ length: MAX_LEASE_PUTS }, () => lease.put("a", "v"));
    for (const put of waiting) put.catch(() => undefined);
    await expect(lease.put("a", "v")).rejects.toMatchObject({
      code: "CLIENT_OVERLOADED",
      outcome: "not-applied",
    });
    await lease.put("b", "v");
    store.fates.push("refused");
    for (let turn = 0; turn < 2 * MAX_LEASE_PUTS; turn += 1) {
      await lease.put("b", `${turn}`).catch(() => undefined);
    }
    await lease.put("b", "the last one");
    expect(store.valueOf("b")).toBe("the last one");
    expect(lease.keys).toEqual(["a", "b"]);
  });

  test("refuses new keys beyond its maximum number of keys", async () => {
    const keys = Array.from({ length: MAX_LEASE_KEYS }, (_, at) => `${at}`);
    await Promise.all(keys.map((key) => lease.put(key, "v")));
    await expect(lease.put("one more", "v")).rejects.toMatchObject({ code: "CLIENT_OVERLOADED" });
    await lease.put("7", "again");
    expect(lease.keys).toHaveLength(MAX_LEASE_KEYS);
  });
});
