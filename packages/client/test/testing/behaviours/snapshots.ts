/** Snapshots and read-only transactions. */
import { type Behaviour, endOf, gather } from "./behaviour.js";

/** The parts of a failure that do not name the case's keyspace. */
async function reasonOf(call: Promise<unknown>): Promise<unknown> {
  const { code, reason, outcome, metadata } = (await endOf(call)) as Record<string, unknown>;
  return [code, reason, outcome, Object.keys(metadata ?? {}).sort()];
}

export const SNAPSHOTS: readonly Behaviour[] = [
  {
    title: "a snapshot shows no later insert, change or deletion",
    async run({ client, prefix }) {
      const key = (name: string): string => prefix + name;
      await client.putMany("bdfh".split("").map((name) => [key(name), name] as const));
      const before = await client.getEntry(key("d"));
      const snapshot = await client.snapshot();
      await client.putMany("adeiz".split("").map((name) => [key(name), "new"] as const));
      for (const name of "bhz") await client.delete(key(name));
      const seen = [
        await snapshot.getMany("abdz".split("").map(key)),
        [await snapshot.has(key("h")), await snapshot.has(key("i"))],
        (await snapshot.getEntry(key("d")))?.revision === before?.revision,
        await gather(snapshot.values({ prefix, pageSize: 1 })),
        await gather(snapshot.values({ prefix, reverse: true, limit: 3, pageSize: 2 })),
        (await gather(snapshot.keys({ gt: key("b"), lte: key("f") }))).map((one) => one.at(-1)),
        (await gather(client.scan({ start: key("e"), prefix, snapshot }))).map(
          ({ value }) => value,
        ),
      ];
      await snapshot.release();
      return seen;
    },
    gives: [
      [undefined, "b", "d", undefined],
      [true, false],
      true,
      ["b", "d", "f", "h"],
      ["h", "f", "d"],
      ["d", "f"],
      ["f", "h"],
    ],
  },
  {
    title: "keys do not expire in a snapshot",
    async run({ client, prefix, passTime }) {
      // On a slow machine the key may expire before the snapshot is taken.
      for (let ttlMs = 150; ; ttlMs *= 2) {
        await client.put(prefix, "v", { ttlMs });
        const snapshot = await client.snapshot();
        const first = await snapshot.getEntry(prefix);
        await passTime(ttlMs);
        while ((await client.get(prefix)) !== undefined);
        const [later] = await gather(snapshot.entries({ prefix }));
        await snapshot.release();
        if (first !== undefined) return [later?.value, later?.ttlMs === first.ttlMs];
      }
    },
    gives: ["v", true],
  },
  {
    title: "a snapshot reads other Raft keyspaces, unless they are newer or gone",
    async run({ client, prefix }) {
      const [old, young, quorum] = [`${prefix}old`, `${prefix}young`, `${prefix}quorum`];
      await client.admin.createKeyspace(old);
      await client.admin.createKeyspace(quorum, { quorum: true });
      await client.keyspace(old).put("k", "1");
      const snapshot = await client.snapshot();
      const read = (keyspace: string) => snapshot.view({ keyspace }).get("k");
      await client.keyspace(old).put("k", "2");
      await client.admin.createKeyspace(young);
      const seen = [
        await read(old),
        await reasonOf(read(young)),
        await reasonOf(read(quorum)),
        await reasonOf(client.keyspace(quorum).snapshot()),
      ];
      for (const name of [old, young, quorum]) await client.admin.dropKeyspace(name);
      seen.push(await reasonOf(read(old)));
      await snapshot.release();
      return [...seen, await reasonOf(read("default"))];
    },
    gives: [
      "1",
      ["CLIENT_NOT_FOUND", "KEYSPACE_UNKNOWN", "not-applied", ["keyspace"]],
      ["CLIENT_FAILED_PRECONDITION", "NEEDS_CONSENSUS", "not-applied", ["keyspace"]],
      ["CLIENT_FAILED_PRECONDITION", "NEEDS_CONSENSUS", "not-applied", ["keyspace"]],
      ["CLIENT_NOT_FOUND", "KEYSPACE_UNKNOWN", "not-applied", ["keyspace"]],
      ["CLIENT_FAILED_PRECONDITION", "CLUSTER_STATE", "not-applied", ["snapshot"]],
    ],
  },
  {
    title: "a read-only transaction runs once while its range grows, and reads large values",
    async run({ client, prefix }) {
      const keys = "abc".split("").map((name) => prefix + name);
      await client.putMany(keys.map((key) => [key, "v".repeat(50_000)] as const));
      let runs = 0;
      const sizes = await client.transaction(
        async (tx) => {
          runs += 1;
          await client.delete(`${prefix}c`);
          const found: number[] = [];
          for await (const { key, value } of tx.entries({ prefix })) {
            await client.put(`${key}-more`, "v");
            found.push(value.length);
          }
          return [found, (await tx.getMany(keys)).map((value) => value?.length)];
        },
        { readOnly: true },
      );
      return [runs, ...sizes];
    },
    gives: [1, [50_000, 50_000, 50_000], [50_000, 50_000, 50_000]],
  },
  {
    title: "a read-only transaction fails if it writes",
    async run({ client, prefix }) {
      const write = client.transaction((tx) => tx.put(prefix, "v"), { readOnly: true });
      const { reason, outcome } = (await endOf(write)) as Record<string, unknown>;
      return [reason, outcome, await client.get(prefix)];
    },
    gives: ["TRANSACTION_MISUSED", "not-applied", undefined],
  },
];
