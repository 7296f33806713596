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

test("R and W flags that are too low for a raised replication factor fall back to majorities", async () => {
  const addresses = (await consecutiveAddresses()).slice(0, 2);
  const peers = addresses.map((address, at) => `n${at}=${address}`).join(",");
  const nodes = addresses.map((address, at) => {
    const flags = `--compat kvstore --node-id n${at} --listen ${address} --peers ${peers} --rf 1 --r 1 --w 1`;
    return startProcess({ args: [...flags.split(" "), "--data-dir", temporaryDirectory()] });
  });
  const call = await dial(addresses[0]!, "kvstore.KVStore");
  const request = { key: "k", value: Buffer.from("v") };
  expect(await withRetries(call)("KVStore/Put", request)).toMatchObject({ status: "SUCCESS" });

  const client = titanClient({ endpoints: [addresses[0]!], discovery: false });
  await client.alter.replicationFactor(2);
  await until("two replicas", async () =>
    (await client.status()).cluster?.shards.every(
      ({ replicas, move }) => move === undefined && replicas.length === 2,
    ),
  );
  expect(await withRetries(call)("KVStore/Put", request)).toMatchObject({ status: "SUCCESS" });

  // With W = 1, this write would be acknowledged, and a read of the other node would miss it.
  await nodes[1]!.kill();
  const outcome = await call("KVStore/Put", request).then(JSON.stringify, String);
  expect(outcome).toMatch(/needs 2 of 2 replicas|only 1 of 2 replicas/);
}, 600_000);
