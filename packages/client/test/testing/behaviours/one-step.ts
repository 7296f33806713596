/** Takes, range deletions and changes of expiry. */
import { type Behaviour, gather, type Rig } from "./behaviour.js";

const HOUR = 3_600_000;

const valuesOf = (entries: readonly { readonly value: string }[]): string =>
  entries.map(({ value }) => value).join("");

/** Stores each letter under its own name. */
async function putLetters({ client, prefix }: Rig, letters: string): Promise<void> {
  await client.putMany(letters.split("").map((value) => ({ key: prefix + value, value })));
}

async function hoursLeft(client: Pick<Rig["client"], "getEntry">, key: string) {
  const ttlMs = (await client.getEntry(key))?.ttlMs;
  return ttlMs === undefined ? "never" : Math.round(ttlMs / HOUR);
}

const ON_RANGES: readonly Behaviour[] = [
  {
    title: "a take removes the first keys of its range, in order",
    async run(rig) {
      const { client, prefix } = rig;
      await putLetters(rig, "hgfedcba");
      return [
        await client.take({ prefix }),
        await client.take({ prefix, limit: 2, reverse: true }),
        await client.take({ gt: `${prefix}b`, lte: `${prefix}d`, limit: 9 }),
        await client.take({ prefix, limit: 9 }),
        await client.take({ prefix }),
      ].map(valuesOf);
    },
    gives: ["a", "hg", "cd", "bef", ""],
  },
  {
    title: "takers that come at once each get a key of their own",
    async run(rig) {
      await putLetters(rig, "abcdefgh");
      const takes = Array.from({ length: 8 }, () => rig.client.take({ prefix: rig.prefix }));
      return (await Promise.all(takes)).map(valuesOf).sort().join();
    },
    gives: "a,b,c,d,e,f,g,h",
  },
  {
    title: "a held key stays readable, and takes pass over it until it is written",
    async run(rig) {
      const { client, prefix } = rig;
      await putLetters(rig, "abcd");
      const held = await client.take({ prefix, limit: 3, holdMs: HOUR });
      const stored = await gather(client.scan({ prefix }));
      await client.put(`${prefix}b`, "B");
      await client.expire(`${prefix}c`, HOUR);
      const taken = await client.take({ prefix, limit: 9 });
      return [...[held, stored, taken].map(valuesOf), held[0]?.revision === stored[0]?.revision];
    },
    gives: ["abc", "abcd", "Bcd", true],
  },
  {
    title: "a key is taken again when its hold is over",
    async run(rig) {
      const { client, prefix } = rig;
      await putLetters(rig, "a");
      await client.take({ prefix, holdMs: 20 });
      await rig.passTime(20);
      let again = "";
      while (again === "") again = valuesOf(await client.take({ prefix }));
      return again;
    },
    gives: "a",
  },
  {
    title: "deleteRange counts and removes the keys of its range, held or not, and no others",
    async run(rig) {
      const { client, prefix } = rig;
      await putLetters(rig, "abcd");
      const key = (at: number): string => `${prefix}b{many}${at}`;
      await client.batch(
        Array.from({ length: 1001 }, (_, at) => ({ type: "put", key: key(at), value: "" })),
      );
      await client.take({ prefix, limit: 2, holdMs: HOUR });
      const range = { gt: `${prefix}a`, lt: `${prefix}d` };
      const counts = [await client.deleteRange(range), await client.deleteRange(range)];
      return [counts, valuesOf(await gather(client.scan({ prefix })))];
    },
    gives: [[1003, 0], "ad"],
  },
];

export const ONE_STEP: readonly Behaviour[] = [
  ...ON_RANGES,
  ...ON_RANGES.map(({ title, run, gives }) => ({
    title: `${title}, within a hash tag`,
    run: (rig: Rig) => run({ ...rig, prefix: `{${rig.prefix}}` }),
    gives,
  })),
  {
    title: "expire and persist keep the value, and create no key",
    async run({ client, prefix: key }) {
      const missing = [await client.expire(key, HOUR), await client.persist(key)];
      await client.put(key, "v");
      const expiring = [await client.expire(key, HOUR), await hoursLeft(client, key)];
      const lasting = [await client.persist(key), await hoursLeft(client, key)];
      return [...missing, ...expiring, ...lasting, await client.get(key)];
    },
    gives: [false, false, true, 1, true, "never", "v"],
  },
  {
    title: "an initial time to live applies only when the increment creates the key",
    async run({ client, prefix: key }) {
      await client.increment(key, 1, { initialTtlMs: HOUR });
      await client.increment(key, 1, { initialTtlMs: 5 * HOUR });
      const first = await hoursLeft(client, key);
      await client.persist(key);
      const { value } = await client.increment(key, 1, { initialTtlMs: HOUR });
      return [first, await hoursLeft(client, key), value];
    },
    gives: [1, "never", 3],
  },
  {
    title:
      "an update gives a new key the keyspace's time to live, and an existing one keeps its own",
    async run({ client, prefix }) {
      await client.admin.createKeyspace(prefix, { defaultTtlMs: 2 * HOUR });
      const keyspace = client.keyspace(prefix);
      const afterUpdate = async () => {
        await keyspace.update("k", (old) => `${old ?? ""}+`);
        return hoursLeft(keyspace, "k");
      };
      const created = await afterUpdate();
      await keyspace.expire("k", 5 * HOUR);
      const prolonged = await afterUpdate();
      await keyspace.persist("k");
      return [created, prolonged, await afterUpdate()];
    },
    gives: [2, 5, "never"],
  },
  {
    title: "a watch sees removals and changes of expiry, and no holds",
    async run(rig) {
      const { client } = rig;
      const prefix = `{${rig.prefix}}`;
      await putLetters({ ...rig, prefix }, "abc");
      await using watch = client.watch({ prefix });
      await watch.next();
      await client.take({ prefix, holdMs: HOUR });
      await client.take({ prefix });
      await client.expire(`${prefix}c`, HOUR);
      await client.deleteRange({ prefix });
      const reported: string[] = [];
      for await (const event of watch) {
        if (event.type !== "progress")
          reported.push(`${event.type} ${event.key.slice(prefix.length)}`);
        if (reported.length === 4) break;
      }
      return reported;
    },
    gives: ["delete b", "put c", "delete a", "delete c"],
  },
];
