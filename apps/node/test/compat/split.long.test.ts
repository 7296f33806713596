import { expect, test } from "vitest";
import {
  consecutiveAddresses,
  dial,
  startProcess,
  temporaryDirectory,
  titanClient,
  until,
  withRetries,
} from "./rig.js";

test("a compatibility mode keeps its keys when the shards are split", async () => {
  const [address = ""] = await consecutiveAddresses();
  const flags = `--compat kvstore --node-id n0 --listen ${address} --peers n0=${address} --rf 1 --r 1 --w 1 --shards 2`;
  startProcess({ args: [...flags.split(" "), "--data-dir", temporaryDirectory()] });
  const call = withRetries(await dial(address, "kvstore.KVStore"));
  const keys = Array.from({ length: 20 }, (_, at) => `key ${at}`);
  for (const key of keys) await call("KVStore/Put", { key, value: Buffer.from(key) });

  const client = titanClient({ endpoints: [address], discovery: false });
  await client.alter.growShards(4);
  await until("four shards", async () => (await client.status()).cluster?.shards.length === 4);
  for (const key of keys) {
    expect(await call("KVStore/Get", { key })).toMatchObject({
      value: { value: Buffer.from(key) },
    });
  }
}, 600_000);
