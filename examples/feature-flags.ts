/** Feature flags that every process reads from its own memory, also while no node is reached. */
import { createHash } from "node:crypto";
import type { TitanClient } from "@titan/client";
import { z } from "zod";

const Flag = z.object({ percent: z.number().min(0).max(100), users: z.array(z.string()) });
const OFF: z.infer<typeof Flag> = { percent: 0, users: [] };

export async function featureFlags(client: TitanClient) {
  const stored = client.view({ values: Flag });
  // A Map that follows the cluster: what takes HGETALL, SUBSCRIBE and a reload in Redis.
  // With `onError`, a flag that does not fit the schema is left out, and so counts as off.
  const onError = (error: unknown) => process.emitWarning(String(error));
  const flags = await stored.mirror({ prefix: "flags:", onError });
  return {
    isOn(name: string, user: string): boolean {
      const { percent, users } = flags.get(`flags:${name}`) ?? OFF;
      const hash = createHash("sha256").update(`${name}:${user}`).digest();
      // The fraction makes a rollout to 0.1 percent possible.
      const bucket = (hash.readUInt32BE(0) % 100) + hash.readUInt32BE(4) / 2 ** 32;
      return bucket < percent || users.includes(user);
    },
    set: (name: string, change: Partial<typeof OFF>) =>
      stored.update(`flags:${name}`, (flag = OFF) => ({ ...flag, ...change })),
    close: () => flags.close(),
  };
}
