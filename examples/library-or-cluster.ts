/** One program on the embedded store and on a cluster. Only the opening differs. */
import { Bitcask } from "@titan/bitcask";
import { type KeyValueStore, TitanClient } from "@titan/client";

interface Task {
  title: string;
  done: boolean;
}

export async function planTheDay(
  where: { directory: string } | { endpoints: string[] },
): Promise<string[]> {
  await using db: KeyValueStore<Task> =
    "directory" in where
      ? await Bitcask.open<Task>(where.directory, { values: "json" })
      : new TitanClient<Task>({ endpoints: where.endpoints, values: "json" });

  for (const title of ["wake up", "write", "walk", "sleep"]) {
    const { value: id } = await db.increment("day:last-id");
    await db.cas(`day:task:${id}`, { expected: "absent", value: { title, done: false } });
  }
  await db.update("day:task:2", (task) => task && { ...task, done: true });
  await db.expire("day:task:2", 3_600_000);
  await db.txn({
    if: [{ key: "day:rain", exists: false }],
    then: [{ type: "put", key: "day:task:3", value: { title: "swim", done: false } }],
  });

  const [first] = await db.take({ prefix: "day:task:" });
  const lines = [`now: ${first?.value.title}`];
  for await (const { key, value } of db.entries({ prefix: "day:task:", lte: "day:task:3" })) {
    lines.push(`${key} ${value.title}${value.done ? ", done" : ""}`);
  }
  return [...lines, `${await db.deleteRange({ prefix: "day:" })} keys cleared`];
}
