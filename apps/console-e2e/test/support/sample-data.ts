import type { TitanClient } from "@titan/client";

/** Fills every page. Tests that write use keys and names of their own. */
export async function addSampleData(client: TitanClient): Promise<void> {
  const orders = Array.from({ length: 450 }, (_, at) => ({
    key: `orders/${1000 + at}`,
    value: JSON.stringify({
      id: 1000 + at,
      status: at % 3 === 0 ? "shipped" : "open",
      paid: true,
      items: Array.from({ length: 1 + (at % 2) }, (_, item) => ({
        sku: `TEA-${at + item}`,
        quantity: 2,
      })),
    }),
    ttlMs: at % 3 === 0 ? (at + 5) * 3_600_000 : undefined,
  }));
  await client.putMany([
    ...orders,
    { key: "config/currency", value: "EUR" },
    { key: "schema-version", value: "12" },
  ]);
  await client.admin.createKeyspace("sessions", { defaultTtlMs: 1_800_000 });
  await client.quotas.set("default", { maxKeys: 5000, maxBytes: 2 ** 30 });
  await client.admin.createKeyspace("carts", { quorum: true });
  await addSiblings(client, "cart-17", ['["tea"]', '["cups"]']);
  await client.access.grantRole("orders", [
    { permission: "read", prefix: "orders/" },
    { permission: "write", prefix: "orders/drafts/" },
  ]);
  await client.access.createUser("shop", {
    roles: ["orders"],
    certificateNames: ["shop.example.com"],
  });
  await client.access.createUser("reports", { roles: ["read-only"] });
  await client.access.createToken("reports", { ttlMs: 90 * 86_400_000 });
}

/** Text that would run as a script if a page took it for HTML. */
export const MARKUP = '"><img src=x onerror=alert(1)><script>alert(2)';

/** Returns the token of a new user who has only these grants. */
export async function tokenWith(
  client: TitanClient,
  user: string,
  grants: Parameters<TitanClient["access"]["grantRole"]>[1],
): Promise<string> {
  await client.access.grantRole(user, grants);
  await client.access.createUser(user, { roles: [user] });
  return (await client.access.createToken(user)).token;
}

export async function addSiblings(
  client: TitanClient,
  key: string,
  values: string[],
): Promise<void> {
  const carts = client.quorum("carts");
  const { context } = await carts.get(key);
  for (const value of values) await carts.put(key, value, { context });
}
