import { MemoryFileSystem } from "@titan/bitcask/testing";
import { freeAddress, replaceFile } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { reservePort } from "../cluster/join/reserved-port.js";
import { nodePorts } from "../model/store-ports.js";
import type { Environment } from "./config/sources.js";
import { waitInContainer } from "./container-start.js";

/** @param options `stops` asks to stop after the first message */
async function wait(environment: Environment, { file = "other", stops = false } = {}) {
  const fileSystem = new MemoryFileSystem();
  await fileSystem.makeDirectory("/data");
  await replaceFile(fileSystem, "/data", file, Buffer.from("{}"));
  const stop = new AbortController();
  let said = "";
  const write = (line: string): void => {
    said += line;
    if (stops) queueMicrotask(() => stop.abort());
  };
  const ports = { ...nodePorts(), fileSystem };
  const code = await waitInContainer("/data", {
    environment,
    ports,
    stderr: { write },
    signal: stop.signal,
  });
  return { code, said };
}

test("a new node waits for one of its seeds, until a timeout or a stop", async () => {
  const [closed, seed] = [await freeAddress(), await reservePort("127.0.0.1:0")];
  onTestFinished(() => seed.release());
  expect((await wait({ WAIT_FOR: `${closed},${seed.address}` })).code).toBeUndefined();
  const absent = { WAIT_FOR: closed, WAIT_SECONDS: "0" };
  expect(await wait(absent)).toEqual({
    code: 1,
    said: expect.stringContaining(`none of ${closed}`),
  });
  expect(await wait(absent, { file: "node.json" })).toEqual({ code: undefined, said: "" });
  expect((await wait({ WAIT_FOR: closed }, { stops: true })).code).toBe(0);
  await expect(wait({ WAIT_FOR: "nonsense" })).rejects.toMatchObject({
    code: "NODE_CONFIG_INVALID",
  });
});

test("a node that has left its cluster idles until it is stopped", async () => {
  expect(await wait({}, { file: "left-cluster", stops: true })).toEqual({
    code: 0,
    said: expect.stringContaining("has left"),
  });
});
