import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { NodeProcessTable } from "./process-table.js";

const table = new NodeProcessTable();
const self = table.self();

test("this process is alive, and a later one with the same PID is distinguished from it", () => {
  expect(self.pid).toBe(process.pid);
  expect(table.isAlive(self)).toBe("alive");
  expect(table.isAlive({ ...self, startToken: "" })).toBe("alive");
});

test("an unused PID is dead, and a process on another host is unknown", () => {
  expect(table.isAlive({ ...self, pid: 2 ** 22 + 1 })).toBe("dead");
  expect(table.isAlive({ ...self, pid: -1 })).toBe("dead");
  expect(table.isAlive({ ...self, host: "elsewhere" })).toBe("unknown");
});

describe.runIf(self.startToken !== "")("where processes can be told apart", () => {
  const [boot, namespace, ticks] = self.startToken.split("/") as [string, string, string];
  const directory = mkdtempSync(join(tmpdir(), "bitcask-"));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));
  const inContainer = { ...self, pid: 2 ** 22 + 1, startToken: `${boot}/pid:[1]/${ticks}` };

  test("a process of another boot, or that began at another time, is dead", () => {
    const startToken = `another-boot/${namespace}/${ticks}`;
    expect(table.isAlive({ ...self, startToken })).toBe("dead");
    expect(table.isAlive({ ...self, startToken: `${boot}/${namespace}/1` })).toBe("dead");
  });

  test("a PID from another namespace is unknown, even if it exists here", () => {
    expect(table.isAlive(inContainer)).toBe("unknown");
    expect(table.isAlive({ ...inContainer, pid: process.pid })).toBe("unknown");
  });

  test("a process of another namespace answers at its socket while it runs", async () => {
    const path = join(directory, "lock.socket");
    expect(await table.answers(inContainer, path)).toBe("unknown");
    const listening =
      `require("node:net").createServer((socket) => socket.destroy())` +
      `.listen(${JSON.stringify(path)}, () => process.stdout.write("listening"))`;
    const holder = spawn(process.execPath, ["-e", listening]);
    await once(holder.stdout, "data");
    expect(await table.answers(inContainer, path)).toBe("alive");
    holder.kill("SIGKILL");
    await once(holder, "exit");
    expect(await table.answers(inContainer, path)).toBe("dead");
  });

  test("a process from another machine or an earlier boot is not probed", async () => {
    const path = join(directory, "lock.socket");
    const startToken = `another-boot/${namespace}/${ticks}`;
    expect(await table.answers({ ...self, startToken }, path)).toBe("unknown");
  });
});
