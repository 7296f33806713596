/** Atomic calls on several keys. */
import { type Behaviour, endOf, gather, refused } from "./behaviour.js";

/** Keys on different shards, and the numbers of those shards in any cluster that has sixteen. */
const APART = ["a", "b", "c", "d"];
const APART_SHARDS = { shards: "5, 7, 10, 13" };

export const TOGETHER: readonly Behaviour[] = [
  {
    title: "a batch happens in order and has one revision on its shard",
    async run({ client, prefix }) {
      const [x, y] = [`{${prefix}}x`, `{${prefix}}y`];
      await client.put(y, "0");
      const { revisions } = await client.batch([
        { type: "put", key: x, value: "1" },
        { type: "put", key: x, value: "2" },
        { type: "delete", key: y },
        { type: "delete", key: `{${prefix}}z` },
      ]);
      const entry = await client.getEntry(x);
      const isIts = entry?.revision === revisions[0]?.revision;
      return [revisions.length, entry?.value, isIts, await client.get(y)];
    },
    gives: [1, "2", true, undefined],
  },
  {
    title: "an atomic batch spans shards, and each key gets the revision of its shard",
    async run({ client, prefix }) {
      const keys = APART.map((key) => `{${key}}${prefix}`);
      const { revisions } = await client.batch(
        keys.map((key) => ({ type: "put", key, value: "1" })),
      );
      const matches = keys.map(async (key) => {
        const [{ shard }, entry] = [await client.locate(key), await client.getEntry(key)];
        return revisions.some((one) => one.shard === shard && one.revision === entry?.revision);
      });
      return [revisions.map(({ shard }) => shard).join(", "), await Promise.all(matches)];
    },
    gives: [APART_SHARDS.shards, [true, true, true, true]],
  },
  {
    title: "a watch sees only the last write of each key in a batch across shards",
    async run({ client, prefix }) {
      const [a, b] = [`{a}${prefix}`, `{b}${prefix}`];
      await using watch = client.watch({ key: a });
      await watch.next();
      await client.batch([a, b, a].map((key, at) => ({ type: "put", key, value: `${at}` })));
      for await (const event of watch) if (event.type === "put") return event.value;
      return undefined;
    },
    gives: "2",
  },
  {
    title: "a transaction spans shards, and has a revision for each operation",
    async run({ client, prefix }) {
      const keys = APART.map((key) => `{${key}}${prefix}`);
      const puts = keys.map((key) => ({ type: "put", key, value: "1" }) as const);
      const gets = keys.map((key) => ({ type: "get", key }) as const);
      const claim = {
        if: keys.map((key) => ({ key, exists: false })),
        then: [...puts, ...gets],
        otherwise: gets,
      };
      const [first, second] = [await client.txn(claim), await client.txn(claim)];
      const read = [...first.answers, ...second.answers].flatMap((answer) =>
        answer.type === "get" ? [answer.entry?.revision] : [],
      );
      const misuse = await client.cas("a", { expected: first, value: "2" }).catch(String);
      return [first.succeeded, second.succeeded, read.join() === first.revisions?.join(), misuse];
    },
    gives: [
      true,
      false,
      true,
      "TypeError: a txn() across shards has a revision for each operation: pass { revision: result.revisions[index] }",
    ],
  },
  {
    title: "a consistent read keeps the order of its keys, also beyond the limits of a batch",
    async run({ client, prefix }) {
      const [a, b, c] = [`{a}${prefix}`, `{b}${prefix}`, `{c}${prefix}`];
      await client.putMany([
        { key: a, value: "" },
        { key: b, value: "v".repeat(1_000_000) },
      ]);
      const lengths = async (keys: string[]) =>
        (await client.getMany(keys, { consistent: true })).map((value) => value?.length);
      const lists = [[], [b, c, a, a], [a, b, b, b, b, b], Array.from({ length: 10_001 }, () => a)];
      return Promise.all(lists.map((keys) => endOf(lengths(keys))));
    },
    gives: [
      [],
      [1_000_000, undefined, 0, 0],
      [0, ...Array.from({ length: 5 }, () => 1_000_000)],
      Array.from({ length: 10_001 }, () => 0),
    ],
  },
  {
    title: "a callback runs again in a recreated keyspace, and fails in a dropped or quorum one",
    async run({ client, prefix: name }) {
      const db = client.keyspace(name);
      const copyAround = (change: () => Promise<unknown>) =>
        db
          .transaction(async (tx) => {
            const value = await tx.get("a");
            if (tx.attempt === 1) await change();
            tx.put("b", `${value}`);
            return value;
          })
          .catch(({ reason, outcome }) => `${reason} ${outcome}`);
      const drop = () => client.admin.dropKeyspace(name);
      const create = (value: string) =>
        client.admin.createKeyspace(name).then(() => db.put("a", value));
      await create("old");
      const ends = [
        await copyAround(() => drop().then(() => create("new"))),
        await copyAround(drop),
      ];
      await client.admin.createKeyspace(name, { quorum: {} });
      const refusals = await Promise.all(
        [
          db.transaction((tx) => tx.get("a")),
          db.transaction((tx) => tx.entries().next()),
          db.transaction((tx) => tx.put("a", "1")),
          db.getMany(["a"], { consistent: true }),
        ].map((call) => call.catch(({ message }) => message.replace(name, "X"))),
      );
      await drop();
      await create("again");
      const last = await copyAround(async () => {});
      await drop();
      return [...ends, ...new Set(refusals), last];
    },
    gives: [
      "new",
      "KEYSPACE_UNKNOWN not-applied",
      "transaction() needs consensus, and X is a quorum keyspace: use a Raft keyspace",
      "a consistent read needs consensus, and X is a quorum keyspace: use a Raft keyspace",
      "again",
    ],
  },
  {
    title: "a batch that need not be atomic is done on each shard, and says where",
    async run({ client, prefix }) {
      const keys = APART.map((key) => `{${key}}${prefix}`);
      const puts = keys.map((key) => ({ type: "put", key, value: "1" }) as const);
      const { revisions } = await client.batch(puts, { allowNonAtomic: true });
      return [revisions.map(({ shard }) => shard).join(", "), await client.getMany(keys)];
    },
    gives: [APART_SHARDS.shards, ["1", "1", "1", "1"]],
  },
  {
    title: "a transaction does one list or the other, and its gets see what it has done so far",
    async run({ client, prefix }) {
      const [x, y] = [`{${prefix}}x`, `{${prefix}}y`];
      const claim = {
        if: [{ key: x, exists: false }],
        then: [
          { type: "get", key: x },
          { type: "put", key: x, value: "1" },
          { type: "get", key: x },
          { type: "delete", key: x },
          { type: "delete", key: x },
          { type: "put", key: y, value: "2", ttlMs: 60_000 },
        ],
        otherwise: [{ type: "put", key: x, value: "0" }],
      } as const;
      const first = await client.txn(claim);
      const answers = first.answers.map((answer) => {
        if (answer.type !== "get" || answer.entry === undefined) return answer;
        const { value, revision } = answer.entry;
        return { value, isOwn: revision === first.revision };
      });
      await client.put(x, "3");
      const second = await client.txn(claim);
      return [first.succeeded, answers, second.succeeded, second.answers, await client.get(x)];
    },
    gives: [
      true,
      [
        { type: "get", entry: undefined },
        { type: "put" },
        { value: "1", isOwn: true },
        { type: "delete", existed: true },
        { type: "delete", existed: false },
        { type: "put" },
      ],
      false,
      [{ type: "put" }],
      "0",
    ],
  },
  {
    title: "conditions compare values by their bytes, revisions, and whether there is something",
    async run({ client, prefix }) {
      const [x, none] = [`{${prefix}}x`, `{${prefix}}none`];
      const { revision } = await client.put(x, "b");
      const holds = async (condition: object) =>
        (await client.txn({ if: [condition as { key: string; exists: boolean }] })).succeeded;
      const ends: boolean[] = [];
      for (const is of ["equal", "not-equal", "less", "greater"] as const) {
        for (const value of ["a", "b", "ba"]) ends.push(await holds({ key: x, is, value }));
        for (const at of [revision - 1, revision]) {
          ends.push(await holds({ key: x, is, revision: at }));
        }
        ends.push(await holds({ key: none, is, value: "a" }));
        ends.push(await holds({ key: none, is, revision: 0 }));
      }
      ends.push(await holds({ key: x, exists: true }), await holds({ key: none, exists: true }));
      return ends.map(Number).join("");
    },
    gives: ["0100101", "1011010", "0010000", "1001000", "10"].join(""),
  },
  {
    title: "an empty transaction is done",
    run: async ({ client }) => {
      const { succeeded, answers } = await client.txn({});
      return { succeeded, answers };
    },
    gives: { succeeded: true, answers: [] },
  },
  {
    title: "what a transaction may read is bounded; beyond that it does nothing",
    async run({ client, prefix }) {
      const keys = Array.from({ length: 5 }, (_, at) => `{${prefix}}${at}`);
      for (const key of keys) await client.put(key, "v".repeat(1_000_000));
      const gets = keys.map((key) => ({ type: "get", key }) as const);
      const put = { type: "put", key: `{${prefix}}new`, value: "1" } as const;
      const end = await endOf(client.txn({ then: [put, ...gets] }));
      const found = await gather(client.scan({ prefix: `{${prefix}}`, keysOnly: true }));
      return [end, found.length];
    },
    gives: [refused("CLIENT_RESOURCE_EXHAUSTED", "RESPONSE_TOO_LARGE", { limit: "4194304" }), 5],
  },
];
