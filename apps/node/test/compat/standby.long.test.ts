import { promote } from "@titan/client/backup";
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

test("a standby creates the keyspace of its compatibility mode only after promotion", async () => {
  const [address = ""] = await consecutiveAddresses();
  const args = ["--compat", "kvstore", "--listen", address, "--data-dir", temporaryDirectory()];
  startProcess({ args, env: { TITAN_STANDBY: "true" } });
  const call = withRetries(await dial(address, "kvstore.KVStore"));
  const put = () => call("KVStore/Put", { key: "k", value: Buffer.from("v") });
  // A call is answered only after the mode has been prepared.
  expect(await put().then(JSON.stringify, String)).toMatch(/standby/);
  const client = titanClient({ endpoints: [address] });
  const names = async () => (await client.admin.listKeyspaces()).map(({ name }) => name);
  expect(await names()).toEqual(["default"]);

  await promote(client, undefined, { primaryIsStopped: true, acceptPartial: true });
  await until("the keyspace", async () => (await names()).includes("kvstore"));
  expect(await put()).toMatchObject({ status: "SUCCESS" });
}, 600_000);
