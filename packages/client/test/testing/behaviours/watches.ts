/** Watches, and the locks that are built on them. */
import type { Watch, WatchEvent } from "../../../src/index.js";
import { type Behaviour, endOf, readRefused } from "./behaviour.js";

type Events = Watch<WatchEvent<string>>;

/**
 * Returns the next event other than progress as text: its type, its key without `prefix`, and its
 * value.
 */
async function nextOf(watch: Events, prefix: string): Promise<string> {
  for (;;) {
    const { value: event } = await watch.next();
    if (event === undefined) return "end";
    if (event.type === "progress") continue;
    const value = event.type === "put" ? `=${event.value}` : "";
    return `${event.type} ${event.key.slice(prefix.length)}${value}`;
  }
}

async function take(watch: Events, count: number, prefix: string): Promise<string[]> {
  const events: string[] = [];
  while (events.length < count) events.push(await nextOf(watch, prefix));
  return events;
}

/** Resolves when the watch has begun. */
async function begun(watch: Events): Promise<void> {
  for (;;) {
    const { value: event } = await watch.next();
    if (event === undefined || event.type === "progress") return;
  }
}

export const WATCHES: readonly Behaviour[] = [
  {
    title:
      "a watch begins with progress, then tells each change of its range once, in the shard's order",
    async run({ client, prefix }) {
      const x = `{${prefix}}`;
      await client.put(`${x}a`, "before");
      await using watch = client.watch({ prefix: x });
      await begun(watch);
      await client.put(`${x}a`, "1");
      await client.put(`${prefix}outside`, "1");
      await client.delete(`${x}a`);
      await client.delete(`${x}never`);
      await client.cas(`${x}b`, { expected: "absent", value: "2" });
      await client.cas(`${x}b`, { expected: "absent", value: "3" });
      await client.increment(`${x}n`);
      await client.cas(`${x}b`, { expected: "present", remove: true });
      return await take(watch, 5, x);
    },
    gives: ["put a=1", "delete a", "put b=2", "put n=1", "delete b"],
  },
  {
    title: "a batch is told step by step, a transaction by what it leaves, both with one revision",
    async run({ client, prefix }) {
      const x = `{${prefix}}`;
      await using watch = client.watch({ prefix: x });
      await begun(watch);
      const put = (name: string, value: string) =>
        ({ type: "put", key: `${x}${name}`, value }) as const;
      const remove = (name: string) => ({ type: "delete", key: `${x}${name}` }) as const;
      await client.batch([put("a", "1"), put("a", "2"), remove("a"), remove("none")]);
      await client.txn({
        then: [put("b", "1"), put("c", "1"), put("b", "2"), put("d", "1"), remove("d")],
      });
      const revisions = new Set<number>();
      const reported: string[] = [];
      while (reported.length < 5) {
        const { value: event } = await watch.next();
        if (event === undefined || event.type === "progress") continue;
        revisions.add(event.revision);
        reported.push(`${event.type} ${event.key.slice(x.length)}`);
      }
      return [reported, revisions.size];
    },
    gives: [["put a", "put a", "delete a", "put b", "put c"], 2],
  },
  {
    title: "a watch of a key tells of that key only, with the revision that its write had",
    async run({ client, prefix: key }) {
      await using watch = client.watch({ key, keysOnly: true });
      await watch.next();
      await client.put(`${key}0`, "1");
      const { revision } = await client.put(key, "1", { ttlMs: 60_000 });
      for (;;) {
        const { value: event } = await watch.next();
        if (event?.type !== "put") continue;
        const { ttlMs = 0 } = event;
        return [event.key === key, event.revision === revision, ttlMs > 50_000, "value" in event];
      }
    },
    gives: [true, true, true, false],
  },
  {
    title: "a watch goes on from an earlier one's position, and tells what it missed, once",
    async run({ client, prefix }) {
      const x = `{${prefix}}`;
      const first = client.watch({ prefix: x });
      await begun(first);
      await client.put(`${x}a`, "1");
      const reported = await take(first, 1, x);
      const next = nextOf(first, x);
      await client.put(`${x}b`, "2");
      reported.push(await next);
      const { position } = first;
      await first.return?.();
      await client.delete(`${x}a`);
      await client.put(`${x}c`, "3");
      const kept = JSON.parse(JSON.stringify(position)) as typeof position;
      await using second = client.watch({ prefix: x, from: kept });
      return [reported, position.length, await take(second, 2, x)];
    },
    gives: [["put a=1", "put b=2"], 16, ["delete a", "put c=3"]],
  },
  {
    title: "a watch that goes on says first where it does, and then tells what it missed",
    async run({ client, prefix }) {
      const x = `{${prefix}}`;
      const first = client.watch({ prefix: x });
      await begun(first);
      const { position } = first;
      await first.return?.();
      await client.put(`${x}a`, "1");
      await client.put(`${x}b`, "2");
      await using second = client.watch({ prefix: x, from: position });
      const { value: event } = await second.next();
      const isThere = event?.type === "progress" && event.position;
      return [isThere, await take(second, 2, x)].map((one) =>
        JSON.stringify(one) === JSON.stringify(position) ? "position" : one,
      );
    },
    gives: ["position", ["put a=1", "put b=2"]],
  },
  {
    title:
      "the first progress of a resumed watch is past other keys' changes and names the cluster",
    async run({ client, prefix }) {
      await using first = client.watch({ prefix: `{${prefix}}a` });
      await begun(first);
      const { revisions } = await client.batch([{ type: "put", key: `{${prefix}}b`, value: "1" }]);
      await using second = client.watch({ prefix: `{${prefix}}a`, from: first.position });
      await begun(second);
      const { position } = second;
      const isPast = revisions.map((one) => position[one.shard]!.revision >= one.revision);
      return [isPast, position[0]?.cluster === (await client.status()).cluster?.clusterId];
    },
    gives: [[true], true],
  },
  {
    title: "a slow reader gets a change before the progress that became due after it",
    async run({ client, prefix: key, passTime }) {
      await using watch = client.watch({ key, progressIntervalMs: 60_000 });
      await begun(watch);
      await client.put(key, "1");
      await passTime(60_000);
      return (await watch.next()).value?.type;
    },
    gives: "put",
  },
  {
    title: "a watch with initial gives the entries within its bounds, then progress, then changes",
    async run({ client, prefix }) {
      for (const name of "dcba") await client.put(prefix + name, "old");
      await using watch = client.watch({ gt: `${prefix}a`, lte: `${prefix}c`, initial: true });
      const events = [(await watch.next()).value];
      await client.delete(`${prefix}b`);
      while (events.length < 3) events.push((await watch.next()).value);
      const names = events.map((event) => event.key?.slice(prefix.length) ?? event.type);
      return [...names, await nextOf(watch, prefix)];
    },
    gives: ["b", "c", "progress", "delete b"],
  },
  {
    title: "a watch that is resumed after each initial entry gives every entry and change once",
    async run({ client, prefix }) {
      for (const name of "abcd") await client.put(prefix + name, "old");
      const events: string[] = [];
      let from: Events["position"] = [];
      while (events.length < 4) {
        await using watch: Events = client.watch({ prefix, initial: true, from });
        events.push(await nextOf(watch, prefix));
        from = watch.position;
        if (events.length > 1) continue;
        for (const name of "ac") await client.put(prefix + name, "new");
        await client.delete(`${prefix}b`);
      }
      return events;
    },
    gives: ["put a=old", "put a=new", "put c=new", "put d=old"],
  },
  {
    title: "a watch whose bounds leave no key gives only progress",
    async run({ client, prefix }) {
      await client.put(prefix, "1");
      await using watch = client.watch({ lt: "", initial: true });
      return (await watch.next()).value?.type;
    },
    gives: "progress",
  },
  {
    title: "a mirror has what was stored, and after sync() what was written since",
    async run({ client, prefix }) {
      await client.put(`${prefix}a`, "1");
      await using mirror = await client.mirror({ prefix });
      const before = [...mirror.values()];
      await client.put(`${prefix}b`, "2");
      await client.delete(`${prefix}a`);
      await client.delete(`${prefix}never`);
      await mirror.sync();
      return [before, [...mirror.values()], mirror.isCurrent];
    },
    gives: [["1"], ["2"], true],
  },
  {
    title: "a watch that stopped in the middle of a batch goes on there",
    async run({ client, prefix }) {
      const x = `{${prefix}}`;
      const first = client.watch({ prefix: x });
      await begun(first);
      const put = (name: string) => ({ type: "put", key: `${x}${name}`, value: "1" }) as const;
      await client.batch([put("a"), put("b"), put("a"), put("c")]);
      await client.put(`${x}d`, "2");
      const reported = await take(first, 3, x);
      const kept = JSON.parse(JSON.stringify(first.position)) as typeof first.position;
      await first.return?.();
      await using second = client.watch({ prefix: x, from: kept });
      return [reported, await take(second, 2, x)];
    },
    gives: [
      ["put a=1", "put b=1", "put a=1"],
      ["put c=1", "put d=2"],
    ],
  },
  {
    title: "a watch tells large values, however many came before it was read",
    async run({ client, prefix: key }) {
      await using watch = client.watch({ key });
      await begun(watch);
      const values = ["1", "2", "3", "4", "5", "6"].map((text) => text.padEnd(1_000_000, "."));
      for (const value of values) await client.put(key, value);
      const reported = await take(watch, values.length, key);
      return reported.map((one, at) => one === `put =${values[at]}`);
    },
    gives: [true, true, true, true, true, true],
  },
  {
    title: "a watch from a position that no shard has come to is told to begin anew",
    async run({ client, prefix }) {
      await client.put(prefix, "1");
      const from = [{ shard: 0, revision: 1_000_000_000 }];
      const end = (await endOf(client.watch({ from }).next())) as { readonly code?: string };
      return end.code;
    },
    gives: "CLIENT_COMPACTED",
  },
  {
    title: "a watch of a keyspace tells of that one only",
    async run({ client, prefix }) {
      const names = [`${prefix}a`, `${prefix}b`] as const;
      for (const name of names) await client.admin.createKeyspace(name);
      const [a, b] = names.map((name) => client.keyspace(name));
      if (a === undefined || b === undefined) throw new Error("two keyspaces");
      await using watch = a.watch({ key: "k" });
      await begun(watch);
      await client.put("k", "outside");
      await b.put("k", "other");
      await a.put("k", "inside");
      const reported = await take(watch, 1, "");
      await client.delete("k");
      return [reported, await a.get("k"), await b.get("k")];
    },
    gives: [["put k=inside"], "inside", "other"],
  },
  {
    title: "a watch ends with its keyspace, and does not go on in another one of the same name",
    async run({ client, prefix }) {
      const name = `${prefix}a`;
      await client.admin.createKeyspace(name);
      const keyspace = client.keyspace(name);
      await using watch = keyspace.watch({ progressIntervalMs: 100 });
      await begun(watch);
      const { position } = watch;
      await client.admin.dropKeyspace(name);
      const codeOf = async (events: Events): Promise<unknown> => {
        for (;;) {
          const end = await endOf(events.next());
          const { code, done } = end as { readonly code?: string; readonly done?: boolean };
          if (code !== undefined || done === true) return code;
        }
      };
      const ends = [await codeOf(watch)];
      await client.admin.createKeyspace(name);
      await keyspace.put("k", "1");
      const kept = JSON.parse(JSON.stringify(position)) as typeof position;
      return [...ends, await codeOf(keyspace.watch({ from: kept }))];
    },
    gives: ["CLIENT_NOT_FOUND", "CLIENT_COMPACTED"],
  },
  {
    title: "a position of the default keyspace is refused by another keyspace, and the reverse",
    async run({ client, prefix }) {
      await client.admin.createKeyspace(`${prefix}a`);
      const views = [client, client.keyspace("default"), client.keyspace(`${prefix}a`)];
      const ends: string[][] = [];
      for (const origin of views) {
        await using watch = origin.watch({ prefix });
        await begun(watch);
        const from = JSON.parse(JSON.stringify(watch.position)) as typeof watch.position;
        // One at a time, since the Worker's client in these tests may open only two watches.
        const resumed: string[] = [];
        for (const view of views) {
          await using events = view.watch({ prefix, from });
          const end = (await endOf(events.next())) as { readonly code?: string };
          resumed.push(end.code ?? "resumed");
        }
        ends.push(resumed);
      }
      return ends;
    },
    gives: [
      ["resumed", "resumed", "CLIENT_COMPACTED"],
      ["resumed", "resumed", "CLIENT_COMPACTED"],
      ["CLIENT_COMPACTED", "CLIENT_COMPACTED", "resumed"],
    ],
  },
  {
    title: "a watch tells its position again and again while nothing happens",
    async run({ client, prefix }) {
      await using watch = client.watch({ prefix, progressIntervalMs: 100 });
      const types: unknown[] = [];
      for (let count = 0; count < 3; count += 1) types.push((await watch.next()).value?.type);
      return types;
    },
    gives: ["progress", "progress", "progress"],
  },
  {
    title: "what has expired is told as such, and is gone for every call",
    async run({ client, prefix, passTime }) {
      const x = `{${prefix}}`;
      await using watch = client.watch({ prefix: x });
      await begun(watch);
      await client.put(`${x}a`, "1", { ttlMs: 60 });
      const reported = await take(watch, 1, x);
      const next = nextOf(watch, x);
      await passTime(60);
      reported.push(await next);
      return [
        reported,
        await client.get(`${x}a`),
        await client.delete(`${x}a`),
        (await client.cas(`${x}a`, { expected: "absent", value: "2" })).applied,
        (await client.getEntry(`${x}a`))?.ttlMs,
      ];
    },
    gives: [["put a=1", "expire a"], undefined, false, true, undefined],
  },
  {
    title: "a watch of what is not there is refused",
    async run({ client }) {
      const from = [{ shard: 16, revision: 1 }];
      return [
        await endOf(client.keyspace("never-made").watch().next()),
        await endOf(client.watch({ from }).next()),
      ];
    },
    gives: [
      readRefused("CLIENT_NOT_FOUND", "KEYSPACE_UNKNOWN", { keyspace: "never-made" }),
      readRefused("CLIENT_INVALID_ARGUMENT", "FIELD_INVALID", { field: "from" }),
    ],
  },
  {
    title:
      "a lock has one holder at a time, whose token grows, and goes to who waits when it is released",
    async run({ client, prefix: key }) {
      const first = await client.lock(key);
      const refused = await client.tryLock(key);
      const waiting = client.lock(key);
      await first.release();
      const second = await waiting;
      const grows = second.token > first.token;
      await second.release();
      const third = await client.tryLock(key);
      await third?.release();
      return [refused, first.signal.aborted, grows, third !== undefined, await client.get(key)];
    },
    gives: [undefined, true, true, true, undefined],
  },
];
