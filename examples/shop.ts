/** A shop's carts, login limit and inboxes, ported from ioredis. Comments name Redis's commands. */
import type { TitanClient } from "@titan/client";

export function shopper(client: TitanClient, id: string) {
  const user = `{user:${encodeURIComponent(id)}}`;
  const carts = client.view<Record<number, number>>({ values: "json" });
  return {
    // HINCRBY, HGETALL
    add: (item: number) =>
      carts.update(`${user}:cart`, (cart = {}) => ({ ...cart, [item]: (cart[item] ?? 0) + 1 })),
    cart: () => carts.get(`${user}:cart`),
    // PEXPIRE, PERSIST
    leave: () => client.expire(`${user}:cart`, 86_400_000),
    comeBack: () => client.persist(`${user}:cart`),
    // INCR with PEXPIRE NX
    mayLogIn: async () =>
      (await client.increment(`${user}:logins`, 1, { initialTtlMs: 60_000 })).value <= 5,
    // RPUSH, LPOP with a count
    async notify(text: string): Promise<void> {
      const { value } = await client.increment(`${user}:notified`);
      await client.put(`${user}:inbox:${String(value).padStart(16, "0")}`, text);
    },
    readInbox: () => client.take({ prefix: `${user}:inbox:`, limit: 20 }),
    // SCAN with DEL
    forget: () => client.deleteRange({ prefix: user }),
  };
}
