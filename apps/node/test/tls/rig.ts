/** Nodes in this process with settings of their own, and their clients. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ClientOptions, TitanClient } from "@titan/client";
import { vi } from "vitest";
import { type Logger, silentLogger } from "../../src/model/logger.js";
import { MemoryDisk } from "../../src/testing/node-disk.js";
import { type NodeOptions, startNode } from "../../src/wiring/node.js";
import { abandon, type RunningNode } from "../../src/wiring/running-node.js";

export const LONG_TIMEOUT_MS = 60_000;

export function until(condition: () => unknown): Promise<unknown> {
  return vi.waitUntil(condition, { timeout: LONG_TIMEOUT_MS, interval: 10 });
}

export function loggerInto(lines: string[]): Logger {
  const note = (fields: object, text: string) => void lines.push(text + JSON.stringify(fields));
  return { ...silentLogger, info: note, warn: note, error: note };
}

export class TlsRig {
  readonly directory = mkdtempSync(join(tmpdir(), "titan-tls-"));
  readonly log: string[] = [];
  readonly #nodes: RunningNode[] = [];
  readonly #clients: TitanClient[] = [];

  async node(options: NodeOptions, disk = new MemoryDisk()): Promise<RunningNode> {
    const node = await startNode({
      grpcAddr: "127.0.0.1:0",
      shards: 1,
      dataDir: disk.dataDir,
      ports: disk.ports(),
      logger: loggerInto(this.log),
      ...options,
    });
    this.#nodes.push(node);
    return node;
  }

  client(options: ClientOptions<"string", "string">): TitanClient {
    const patience = { timeoutMs: LONG_TIMEOUT_MS, connectTimeoutMs: LONG_TIMEOUT_MS };
    const client = new TitanClient({ ...patience, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Waits for `count` matching lines, and then clears the log. */
  async logged(pattern: RegExp, count = 1): Promise<void> {
    await until(() => this.log.filter((line) => pattern.test(line)).length >= count);
    this.log.length = 0;
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(this.#nodes.map((node) => abandon(node)));
    rmSync(this.directory, { recursive: true });
  }
}
