import { spawn } from "node:child_process";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { BINARY, environment } from "./process.js";
import { type Stage, titan } from "./rig.js";
import { testClient } from "./test-client.js";

/** Runs `titan ...words` with a Ctrl-C that `press` brings about. */
function interruptible(words: readonly string[], stage: Stage) {
  let press = (): void => {};
  const onInterrupt = (listener: () => void) => {
    press = listener;
    return () => {};
  };
  const ended = titan(words, { ...stage, ports: { ...stage.ports, onInterrupt } });
  return { ended, press: () => press() };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("Ctrl-C cancels a call in progress, with exit code 130", async () => {
  const client = testClient();
  client.gate = new Promise(() => {});
  const { ended, press } = interruptible(["get", "k"], { client });
  await turn();
  press();
  expect(await ended).toMatchObject({ code: 130, stdout: "" });
});

test("Ctrl-C stops waiting for a value or a script on standard input", async () => {
  for (const words of [["put", "k", "-"], ["batch"], []]) {
    const { ended, press } = interruptible(words, { ports: { stdin: new PassThrough() } });
    await turn();
    press();
    const { code, stderr, client } = await ended;
    expect([words, code, (await client.stored()).size]).toEqual([words, 130, 0]);
    expect(stderr).toContain("interrupted");
  }
});

// Windows cannot send signals.
test.skipIf(process.platform === "win32")("the process takes SIGINT as Ctrl-C", async () => {
  const child = spawn(process.execPath, [BINARY], { env: environment() });
  child.stdin.write("HELP\n");
  await once(child.stdout, "data");
  child.kill("SIGINT");
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  expect([code, signal]).toEqual([130, null]);
});
