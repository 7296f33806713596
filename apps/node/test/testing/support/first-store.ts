/** Returns the directory of a shard's store on a stopped node. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

export async function firstStoreOf(dataDir: string, shard: number | string): Promise<string> {
  const directory = join(dataDir, "shards", String(shard));
  const name = (await readdir(directory)).find((one) => one.startsWith("store-"));
  if (name === undefined) throw new Error(`${directory} holds no store`);
  return join(directory, name);
}
