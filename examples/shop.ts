/** A shop's carts, login limit and inboxes, ported from ioredis. Comments name Redis's commands. */
import { encodeKey, type KeyValueStore, keyPrefix } from "@titan/client";

export function shopper(db: KeyValueStore<string>, id: string) {
  const user = `{user:${encodeURIComponent(id)}}`;
  const carts = db.view<Record<number, number>>({ values: "json" });
  return {
    // HINCRBY, HGETALL
    add: (item: number) =>
      carts.update(`${user}:cart`, (cart = {}) => ({ ...cart, [item]: (cart[item] ?? 0) + 1 })),
    cart: () => carts.get(`${user}:cart`),
    // PEXPIRE, PERSIST
    leave: () => db.expire(`${user}:cart`, 86_400_000),
    comeBack: () => db.persist(`${user}:cart`),
    // INCR with PEXPIRE NX
    mayLogIn: async () =>
      (await db.increment(`${user}:logins`, 1, { initialTtlMs: 60_000 })).value <= 5,
    // RPUSH, LPOP with a count
    async notify(text: string): Promise<void> {
      const { value } = await db.increment(`${user}:notified`);
      await db.put(user + encodeKey(["inbox", value]), text);
    },
    readInbox: () => db.take({ prefix: user + keyPrefix(["inbox"]), limit: 20 }),
    // SCAN with DEL
    forget: () => db.deleteRange({ prefix: user }),
  };
}
