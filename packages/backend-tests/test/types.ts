/**
 * Type tests of what the clients and stores must accept and reject. This file is compiled, but
 * never run.
 */
import { Bitcask, REMOVE } from "@titan/bitcask";
import {
  type JsonValue,
  type Lease,
  type Mirror,
  TitanClient,
  type ValueCodec,
  type Watch,
  type WatchEvent,
} from "@titan/client";
import { z } from "zod";

interface User {
  name: string;
  nickname?: string | undefined;
}
declare const ada: User;

const json = new TitanClient({
  values: "json",
  timeoutMs: undefined,
  retry: { budget: undefined },
});
await json.put("ada", ada, { ttlMs: undefined });
await json.batch([{ type: "put", key: "ada", value: ada }]);
await (await Bitcask.open("data", { values: "json", sync: undefined })).put("ada", ada);
json satisfies TitanClient<JsonValue>;
json satisfies TitanClient<unknown>;

const users = new TitanClient<User>({ values: "json" });
(await users.get("ada")) satisfies User | undefined;
await users.update("ada", (user) => (user?.name === "" ? REMOVE : user));
users.watch() satisfies Watch<User>;
users.watch() satisfies Watch<WatchEvent<User>>;
users.lease() satisfies Lease<User>;
(await users.mirror()) satisfies Mirror<User> satisfies ReadonlyMap<string, User>;
// @ts-expect-error: a user has a name
await users.put("ada", {});

const Counter = z.object({ count: z.number().default(0) });
for (const counters of [
  json.view({ values: Counter }),
  await Bitcask.open("data", { values: Counter }),
]) {
  await counters.put("visits", {});
  (await counters.get("visits")) satisfies { count: number } | undefined;
  // @ts-expect-error: the schema asks for a number
  await counters.put("visits", { count: "1" });
  (await counters.transaction(async (tx) => {
    tx.put("visits", {});
    // @ts-expect-error: the schema asks for a number
    tx.put("visits", { count: "1" });
    return (await tx.get("visits"))?.count;
  })) satisfies number | undefined;
}

export class TextClient extends TitanClient {}
export class JsonClient extends TitanClient<"json"> {}

export function open<V>(values: ValueCodec<V>): TitanClient<V>[] {
  return [new TitanClient({ values }), json.withValues(values), json.view({ values })];
}
