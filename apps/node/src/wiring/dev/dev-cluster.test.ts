import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";
import { DevCluster } from "./dev-cluster.js";
import type { DevNode } from "./dev-plan.js";
import type { DevScreen } from "./dev-screen.js";

/** Like any process on Windows, it ends at once if it is sent a signal. */
const NODE = `
  process.once("disconnect", () => console.log("closed cleanly"));
  process.send({ type: "listening" });`;

test("nodes are stopped without a signal, and their last output is shown", () =>
  withTemporaryDirectory("titan-dev", async (directory) => {
    const bin = join(directory, "node.cjs");
    writeFileSync(bin, NODE);
    let output = "";
    const screen = { log: () => (chunk: string) => (output += chunk) } as unknown as DevScreen;
    const cluster = new DevCluster([{ id: "n1", args: [] } as unknown as DevNode], bin, screen);
    await cluster.start();
    cluster.stop();
    cluster.stop();
    expect(await cluster.ended).toBe(0);
    expect(output).toBe("closed cleanly\n");
  }));
