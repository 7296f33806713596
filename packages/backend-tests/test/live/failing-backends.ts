/** The four backends, each with its kind of failure. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { onTestFinished } from "vitest";
import { turns } from "../../../collections/test/live/observed-store.js";
import type { Db, ValuesOption } from "../backends.js";

export interface FailingBackend {
  readonly db: Db;
  /** Kills whatever serves `key`. The backend recovers afterwards. */
  readonly kill: (key: string) => Promise<unknown>;
}

const timeoutMs = 120_000;
const TEXT: { values: ValuesOption } = { values: "string" };
const OWNER = `
  const { openShared } = await import("@titan/bitcask/shared");
  await openShared(process.argv[1], { sync: "never" });
  process.stdin.on("end", () => process.exit()).resume();
  console.log("open");`;

// The servers are imported lazily, because runs with planted bugs use only the embedded store.
export const FAILING_BACKENDS: Readonly<Record<string, () => Promise<FailingBackend>>> = {
  async "embedded store"() {
    const db = await Bitcask.open(":memory:");
    onTestFinished(() => db.close());
    // An embedded store cannot fail apart from its process, so its only failures are those that
    // `history.ts` injects.
    return { db: db.view(TEXT), kill: async () => {} };
  },

  async "shared store"() {
    const directory = await mkdtemp(join(tmpdir(), "titan-live-"));
    const owner = spawn(process.execPath, ["--input-type=module", "-e", OWNER, directory], {
      cwd: import.meta.dirname,
      stdio: ["pipe", "pipe", "inherit"],
    });
    const kill = async () => owner.kill("SIGKILL") && once(owner, "exit");
    onTestFinished(() => kill().then(() => rm(directory, { recursive: true })));
    await once(owner.stdout, "data");
    const db = await openShared(directory, { sync: "never", timeoutMs });
    onTestFinished(() => db.close());
    return { db: db.view(TEXT), kill };
  },

  async "test server"() {
    const { createTestServer } = await import("@titan/client/testing");
    const server = createTestServer();
    onTestFinished(() => server.close());
    const kill = async () => {
      server.stop();
      await turns(20);
      server.start();
      server.failNext({ method: "commit", outcome: "applied" });
    };
    return { db: server.client({ timeoutMs }).view(TEXT), kill };
  },

  async cluster() {
    const { TestCluster } = await import("@titan/node/testing");
    const { TitanClient } = await import("@titan/client");
    const cluster = await TestCluster.start({ nodes: 3, waitTimeoutMs: timeoutMs });
    const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
    const db = new TitanClient({ endpoints, timeoutMs });
    onTestFinished(() => db.close().then(() => cluster.shutdown()));
    const kill = async (key: string) => {
      const leader = await cluster.leaderOf(key);
      await cluster.crash(leader);
      await cluster.led();
      await cluster.start(leader);
    };
    return { db: db.view(TEXT), kill };
  },
};
