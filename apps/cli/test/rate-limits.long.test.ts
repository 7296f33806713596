import { expect, onTestFinished, test } from "vitest";
import { runTitan, Server } from "./process.js";

test("an import and an export finish under a rate quota", async () => {
  const server = await Server.start();
  onTestFinished(() => server.stop());
  const { endpoint } = server;
  const titan = (line: string, stdin = "") =>
    runTitan([...line.split(" "), "--timeout", "1m"], { endpoint, stdin });
  expect((await titan("quota set default --max-rate 50")).code).toBe(0);
  const lines = Array.from({ length: 300 }, (_, at) => `{"key":"k${at}","value":"v"}`);
  expect(await titan("import", lines.join("\n"))).toMatchObject({ code: 0, stderr: "" });
  expect((await titan("quota set default --max-rate 1")).code).toBe(0);
  const { code, stdout } = await titan("export");
  expect([code, stdout.toString().trim().split("\n").length]).toEqual([0, 300]);
});
