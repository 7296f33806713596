/** `expire`, `persist` and `take`, in process against a real titan-node. */
import { TitanClient } from "@titan/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Server } from "./process.js";
import { titan } from "./rig.js";

let server: Server;
beforeAll(async () => {
  server = await Server.start();
});
afterAll(() => server.stop());

async function run(line: string): Promise<[code: number, stdout: string]> {
  const openClient = async () =>
    new TitanClient({ endpoints: [server.endpoint], keys: "bytes", values: "bytes" });
  const words = [...line.split(" "), "--timeout", "2m"];
  const { code, stdout } = await titan(words, { ports: { openClient } });
  return [code, stdout];
}

test("expire sets a TTL, and persist removes it", async () => {
  await run("put k v");
  expect(await run("expire k 1h")).toEqual([0, "OK: Key 'k' expires in 1h\n"]);
  expect((await run("get k --json"))[1]).toContain("ttlMs");
  expect(await run("persist k --json")).toEqual([0, '{"found":true,"key":"k"}\n']);
  expect((await run("get k --json"))[1]).not.toContain("ttlMs");
  expect(await run("expire nobody 1h")).toEqual([3, ""]);
  expect(await run("expire k 60")).toEqual([2, ""]);
});

test("take removes or holds keys, and exits with 3 when none is left", async () => {
  for (const id of [1, 2, 3]) await run(`put {q}${id} v`);
  expect(await run("take {q} --hold 1h")).toEqual([0, "{q}1\tv\n"]);
  expect(await run("take {q} -n 5 --reverse")).toEqual([0, "{q}3\tv\n{q}2\tv\n"]);
  expect(await run("take {q}")).toEqual([3, ""]);
  expect(await run("scan {q}")).toEqual([0, "{q}1\tv\n"]);
  expect(await run("take")).toEqual([2, ""]);
  expect(await run("take {q} -n 1001")).toEqual([2, ""]);
});

test("take --wait gets a key when its hold ends", async () => {
  await run("put {w}1 v");
  await run("take {w} --hold 300ms");
  expect(await run("take {w} --wait 2m")).toEqual([0, "{w}1\tv\n"]);
});

test("delete --prefix removes only that prefix, and refuses an empty one", async () => {
  for (const key of ["p/1", "p/2", "p0"]) await run(`put ${key} v`);
  expect(await run("delete --prefix ")).toEqual([2, ""]);
  expect(await run("delete --prefix p/ --context x")).toEqual([2, ""]);
  expect(await run("delete --prefix p/")).toEqual([0, "OK: Deleted 2 keys\n"]);
  expect(await run("delete p/ --prefix --json")).toEqual([0, '{"count":0,"prefix":"p/"}\n']);
  expect(await run("scan p")).toEqual([0, "p0\tv\n"]);
});
