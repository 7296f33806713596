/** Quorum keyspaces. */
import { type Behaviour, endOf, gather, type Rig } from "./behaviour.js";

export const union = (a: string, b: string): string => [...new Set(a + b)].sort().join("");

async function open({ client, prefix }: Rig) {
  await client.admin.createKeyspace(prefix, { quorum: true });
  return { plain: client.keyspace(prefix), causal: client.quorum(prefix, { merge: union }) };
}

/** The distinct reasons and outcomes with which the calls fail. */
async function refusalsOf(calls: readonly Promise<unknown>[]): Promise<string[]> {
  const ends = (await Promise.all(calls.map(endOf))) as (Record<string, string> | undefined)[];
  return [...new Set(ends.map((end) => `${end?.["reason"]} ${end?.["outcome"]}`))];
}

export const QUORUM: readonly Behaviour[] = [
  {
    title: "the settings of a keyspace are listed, and its default TTL applies",
    async run({ client, prefix }) {
      await client.admin.createKeyspace(prefix, {
        quorum: { w: 1, sloppy: true },
        defaultTtlMs: 60_000,
      });
      await client.quorum(prefix).put("k", "v", { context: "" });
      const entry = await client.keyspace(prefix).getEntry("k");
      const listed = (await client.admin.listKeyspaces()).find(({ name }) => name === prefix);
      return [listed?.quorum, Math.ceil((entry?.ttlMs ?? 0) / 60_000)];
    },
    gives: [{ w: 1, sloppy: true, savedRules: false }, 1],
  },
  {
    title: "a count leaves out deleted keys, and includes a key with siblings once",
    async run(rig) {
      const { plain, causal } = await open(rig);
      await plain.putMany(["a", "b", "c"].map((key) => ({ key, value: "1" })));
      await plain.delete("b");
      await causal.put("a", "2", { context: "" });
      return [await plain.count(), await plain.count({ pageSize: 1 })];
    },
    gives: [2, 2],
  },
  {
    title: "ordinary calls work, and leave no siblings",
    async run(rig) {
      const { plain } = await open(rig);
      await plain.putMany(
        ["a", "b", "c"].map((key) => ({ key, value: "1" })),
        { w: 1 },
      );
      await plain.put("a", "", { consistency: "all" });
      await plain.batch(
        [
          { type: "delete", key: "b" },
          { type: "put", key: "d", value: "2" },
        ],
        { allowNonAtomic: true, consistency: "one" },
      );
      return [
        await plain.getEntry("a", { r: 1 }),
        await plain.getMany(["b", "d"], { consistency: "quorum" }),
        await gather(plain.keys({ reverse: true, pageSize: 2, consistency: "one" })),
        [
          await plain.delete("c"),
          await plain.delete("c"),
          await plain.has("c", { consistency: "stale" }),
        ],
        await plain.deleteRange({ prefix: "d", w: 1 }),
        await gather(plain.entries()),
      ];
    },
    gives: [
      { key: "a", value: "", revision: 0, siblings: 1 },
      [undefined, "2"],
      ["d", "c", "a"],
      [true, false, false],
      1,
      [{ key: "a", value: "", revision: 0, siblings: 1 }],
    ],
  },
  {
    title: "writes with the same context are siblings until a write covers both",
    async run(rig) {
      const { plain, causal } = await open(rig);
      const { context } = await causal.get("k");
      await causal.put("k", "a", { context });
      const second = await causal.put("k", "b", { context });
      const newest = await plain.getEntry("k");
      const [both] = await gather(causal.entries());
      await causal.put("k", "c", { context: both?.context ?? "" });
      return [second.siblings, newest, both?.values, both?.value, (await causal.get("k")).values];
    },
    gives: [2, { key: "k", value: "b", revision: 0, siblings: 2 }, ["b", "a"], "ab", ["c"]],
  },
  {
    title: "the context of a write never covers a value that the writer has not seen",
    async run(rig) {
      const { causal } = await open(rig);
      let { context } = await causal.put("k", "a");
      await causal.put("k", "x", { context: "" });
      for (const value of "bc") ({ context } = await causal.put("k", value, { context }));
      return (await causal.get("k")).value;
    },
    gives: "bcx",
  },
  {
    title: "a delete keeps a concurrent value, and is never shown as a sibling",
    async run(rig) {
      const { causal } = await open(rig);
      const { context } = await causal.put("k", "a");
      await causal.put("k", "b", { context });
      const { siblings } = await causal.delete("k", { context });
      await causal.delete("k");
      const gone = await causal.get("k");
      await causal.put("k", "c", { context: "" });
      await causal.delete("k", { context: gone.context });
      return [siblings, gone.values, (await causal.get("k")).values];
    },
    gives: [1, [], ["c"]],
  },
  {
    title: "two writers that take turns leave two siblings, however often they write",
    async run(rig) {
      const { causal } = await open(rig);
      const contexts = ["", ""];
      for (let turn = 0; turn < 10; turn += 1) {
        await causal.put("k", String(turn), { context: contexts[turn % 2] });
        contexts[turn % 2] = (await causal.get("k")).context;
      }
      return (await causal.get("k")).values;
    },
    gives: ["9", "8"],
  },
  {
    title: "siblings are limited, and update merges them and keeps the longest TTL",
    async run(rig) {
      const { causal } = await open(rig);
      const add = (value: string, ttlMs = 60_000) => causal.put("k", value, { context: "", ttlMs });
      await add("a", 120_000);
      await Promise.all(Array.from({ length: 63 }, () => add("b")));
      const refusals = await refusalsOf([add("x")]);
      await Promise.all(["c", "d"].map((item) => causal.update("k", (old = "") => old + item)));
      const { values, siblings } = await causal.get("k");
      return [refusals, values, Math.ceil((siblings[0]?.ttlMs ?? 0) / 60_000)];
    },
    gives: [["TOO_MANY_SIBLINGS not-applied"], ["abcd"], 2],
  },
  {
    title: "an update does not move the expiry, however long its function takes",
    async run(rig) {
      const { causal, plain } = await open(rig);
      await causal.put("k", "a", { ttlMs: 600_000 });
      await causal.put("later", "a", { ttlMs: 600_000 });
      const leftMs = async (key: string) => (await plain.getEntry(key))?.ttlMs ?? Number.NaN;
      await causal.update("k", async (old = "") => {
        const beforeMs = await leftMs("later");
        while ((await leftMs("later")) > beforeMs - 30) await rig.passTime(30);
        return `${old}b`;
      });
      return [await plain.get("k"), (await leftMs("later")) >= (await leftMs("k"))];
    },
    gives: ["ab", true],
  },
  {
    title: "forged, truncated and foreign contexts change nothing",
    async run(rig) {
      const { causal } = await open(rig);
      const other = await open({ ...rig, prefix: `${rig.prefix}other` });
      const good = (await causal.put("k", "a")).context;
      const foreign = [(await causal.get("j")).context, (await other.causal.get("k")).context];
      const calls = [...foreign, good.slice(0, 8), `AAAA${good}`, "!", "A"].flatMap((context) => [
        causal.put("k", "b", { context }),
        causal.delete("k", { context }),
      ]);
      return [await refusalsOf(calls), (await causal.get("k")).values];
    },
    gives: [["CONTEXT_INVALID not-applied"], ["a"]],
  },
  {
    title: "every call refuses R or W above N",
    async run(rig) {
      const { plain, causal } = await open(rig);
      await plain.put("k", "v");
      return refusalsOf([
        rig.client.admin.createKeyspace("too-many", { quorum: { w: 4 } }),
        plain.get("k", { r: 4 }),
        plain.getMany(["k"], { r: 4 }),
        plain.put("k", "v", { w: 4 }),
        plain.putMany([{ key: "k", value: "v" }], { w: 4 }),
        plain.delete("k", { r: 4 }),
        plain.batch([{ type: "delete", key: "k" }], { w: 4 }),
        plain.deleteRange({ prefix: "k", w: 4 }),
        gather(plain.keys({ r: 4 })),
        gather(causal.entries({ r: 4 })),
        causal.update("k", () => "v", { w: 4 }),
      ]);
    },
    gives: ["FIELD_INVALID not-applied"],
  },
  {
    title: "calls that need consensus are refused",
    async run(rig) {
      const { plain } = await open(rig);
      await using lease = plain.lease();
      await plain.put("read", "v");
      const entry = await plain.getEntry("read");
      return await refusalsOf([
        plain.cas("read", { expected: entry ?? "absent", value: "w" }),
        plain.cas("k", { expected: "absent", value: "v" }),
        plain.txn({ then: [{ type: "get", key: "k" }] }),
        plain.batch(["{a}1", "{a}2"].map((key) => ({ type: "delete", key }))),
        plain.increment("k"),
        plain.update("k", () => "v"),
        plain.expire("k", 1_000),
        plain.take({ prefix: "k", waitMs: 1_000 }),
        plain.watch().next(),
        plain.mirror(),
        plain.lock("k"),
        plain.election("k").campaign("me"),
        lease.put("leased", "v"),
        plain.get("k", { consistency: "linearizable" }),
        plain.get("k", { consistency: "stale", maxStalenessMs: 10 }),
        gather(plain.keys({ consistency: "linearizable" })),
      ]);
    },
    gives: ["NEEDS_CONSENSUS not-applied"],
  },
  {
    title: "a Raft keyspace refuses quorum options, also if it has replaced a quorum keyspace",
    async run(rig) {
      const { client, prefix } = rig;
      const { plain, causal } = await open(rig);
      await causal.get("k");
      await client.admin.dropKeyspace(prefix);
      await client.admin.createKeyspace(prefix);
      return refusalsOf([
        causal.get("k"),
        causal.put("k", "v"),
        plain.delete("k", { w: 1 }),
        plain.batch([{ type: "delete", key: "k" }], { w: 1 }),
        plain.deleteRange({ prefix: "k", w: 1 }),
        gather(causal.entries()),
        client.put(prefix, "v", { consistency: "all" }),
      ]);
    },
    gives: ["NOT_QUORUM_KEYSPACE not-applied"],
  },
];
