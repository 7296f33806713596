/** ../../shop.ts with only the calls of release e77ed7d. */
import { jsonValues, type TitanClient } from "@titan/client";

export function shopper(client: TitanClient, id: string) {
  const user = `{user:${encodeURIComponent(id)}}`;
  const carts = client.withValues(jsonValues<Record<number, number>>());

  async function setTtl(key: string, ttlMs: number | undefined) {
    for (;;) {
      const old = await client.getEntry(key);
      if (old === undefined) return false;
      const expected = { revision: old.revision };
      if ((await client.cas(key, { expected, value: old.value, ttlMs })).applied) return true;
    }
  }

  return {
    async add(item: number) {
      for (;;) {
        const old = await carts.getEntry(`${user}:cart`);
        const value = { ...old?.value, [item]: (old?.value[item] ?? 0) + 1 };
        const expected = old === undefined ? "absent" : { revision: old.revision };
        const result = await carts.cas(`${user}:cart`, { expected, value, ttlMs: old?.ttlMs });
        if (result.applied) return value;
      }
    },
    cart: () => carts.get(`${user}:cart`),
    leave: () => setTtl(`${user}:cart`, 86_400_000),
    comeBack: () => setTtl(`${user}:cart`, undefined),
    async mayLogIn() {
      const { value } = await client.increment(`${user}:logins`);
      if (value === 1) await client.increment(`${user}:logins`, 0, { ttlMs: 60_000 });
      return value <= 5;
    },
    async notify(text: string): Promise<void> {
      const { value } = await client.increment(`${user}:notified`);
      await client.put(`${user}:inbox:${String(value).padStart(16, "0")}`, text);
    },
    async readInbox() {
      const taken = [];
      for await (const entry of client.scan({ prefix: `${user}:inbox:` })) {
        if ((await client.delete(entry.key)) && taken.push(entry) === 20) break;
      }
      return taken;
    },
    async forget() {
      let deleted = 0;
      for await (const { key } of client.scan({ prefix: user, keysOnly: true })) {
        if (await client.delete(key)) deleted += 1;
      }
      return deleted;
    },
  };
}
