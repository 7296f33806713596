import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { NodeProcessTable } from "./process-table.js";

const table = new NodeProcessTable();
const self = table.self();

test("the current process is reported alive, and is distinguished from another process with the same PID", () => {
  expect(self.pid).toBe(process.pid);
  expect(table.isAlive(self)).toBe("alive");
  expect(table.isAlive({ ...self, startToken: "" })).toBe("alive");
});

test("an unused PID is reported as dead, and a process on another host as unknown", () => {
  expect(table.isAlive({ ...self, pid: 2 ** 22 + 1 })).toBe("dead");
  expect(table.isAlive({ ...self, pid: -1 })).toBe("dead");
  expect(table.isAlive({ ...self, host: "elsewhere" })).toBe("unknown");
});

describe.runIf(self.startToken !== "")(
  "on systems that can distinguish processes with the same PID",
  () => {
    const [boot, namespace, ticks] = self.startToken.split("/") as [string, string, string];
    const directory = mkdtempSync(join(tmpdir(), "bitcask-"));
    afterAll(() => rmSync(directory, { recursive: true, force: true }));
    const inContainer = { ...self, pid: 2 ** 22 + 1, startToken: `${boot}/pid:[1]/${ticks}` };

    test("a process with a different boot ID or start time is reported as dead", () => {
      const startToken = `another-boot/${namespace}/${ticks}`;
      expect(table.isAlive({ ...self, startToken })).toBe("dead");
      expect(table.isAlive({ ...self, startToken: `${boot}/${namespace}/1` })).toBe("dead");
    });

    test("a process in another PID namespace is reported as unknown, even if its PID exists in this one", () => {
      expect(table.isAlive(inContainer)).toBe("unknown");
      expect(table.isAlive({ ...inContainer, pid: process.pid })).toBe("unknown");
    });

    test("a process in another PID namespace is detected through its socket while it runs", async () => {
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
  },
);
