/** ../../feature-flags.ts with only the calls of release e77ed7d. */
import { createHash } from "node:crypto";
import { type Entry, isClientError, type TitanClient } from "@titan/client";
import { z } from "zod";

const Flag = z.object({ percent: z.number().min(0).max(100), users: z.array(z.string()) });
const OFF: z.infer<typeof Flag> = { percent: 0, users: [] };

export async function featureFlags(client: TitanClient) {
  const stored = client.withValues("json");
  const stop = new AbortController();
  const range = { prefix: "flags:", signal: stop.signal };
  let flags = new Map<string, typeof OFF | undefined>();

  async function load() {
    const watch = stored.watch({ ...range, giveUpAfterMs: Infinity });
    await watch.next();
    const found = new Map<string, Entry<unknown>>();
    for await (const entry of stored.scan(range)) found.set(entry.key, entry);
    flags = new Map([...found].map(([key, { value }]) => [key, Flag.safeParse(value).data]));
    return { watch, found };
  }

  async function follow(first: Awaited<ReturnType<typeof load>> | undefined) {
    for (let loaded = first; !stop.signal.aborted; loaded = undefined) {
      try {
        const { watch, found } = loaded ?? (await load());
        for await (const event of watch) {
          if (event.type === "progress") continue;
          if (event.revision <= (found.get(event.key)?.revision ?? 0)) continue;
          if (event.type === "put") flags.set(event.key, Flag.safeParse(event.value).data);
          else flags.delete(event.key);
        }
      } catch (error) {
        if (isClientError(error) && error.code === "CLIENT_CLOSED") return;
      }
    }
  }

  void follow(await load());
  return {
    isOn(name: string, user: string): boolean {
      const { percent, users } = flags.get(`flags:${name}`) ?? OFF;
      const bucket = createHash("sha256").update(`${name}:${user}`).digest().readUInt32BE() % 100;
      return bucket < percent || users.includes(user);
    },
    async set(name: string, change: Partial<typeof OFF>) {
      for (;;) {
        const old = await stored.getEntry(`flags:${name}`);
        const value = Flag.parse({ ...Flag.parse(old?.value ?? OFF), ...change });
        const expected = old === undefined ? "absent" : { revision: old.revision };
        if ((await stored.cas(`flags:${name}`, { expected, value })).applied) return value;
      }
    },
    close: async () => stop.abort(),
  };
}
