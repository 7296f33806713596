/**
 * Helpers for tests against real sockets. Their nodes and clients are shut down after each test.
 */

import { freeAddress } from "@titan/platform";
import { afterEach } from "vitest";
import {
  type ClientError,
  type ClientOptions,
  isClientError,
  TitanClient,
} from "../../src/index.js";
import type { ClientPorts } from "../../src/model/ports.js";
import { CARRIER, directTransport } from "./fake-direct.js";
import { FakeNode } from "./fake-node.js";

/** Retries without long waits. */
export const FAST = { maxAttempts: 10, baseDelayMs: 1, maxDelayMs: 5 };
/** The default timeout is too short for a busy machine when the real clock is used. */
const LONG_TIMEOUT = { timeoutMs: 60_000 };

const cleanups: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Runs `cleanup` when the test is over. */
export function afterTest(cleanup: () => Promise<void> | void): void {
  cleanups.push(cleanup);
}

/**
 * Starts a fake node. Its port stays free after it stops, so that a test can start another there.
 */
export async function startNode(port?: number): Promise<FakeNode> {
  const node = await FakeNode.start(port ?? Number((await freeAddress()).split(":")[1]));
  afterTest(() => node.kill());
  return node;
}

/**
 * Creates a client. With a `clock` in `ports`, the test controls its deadlines, however slow the
 * machine is.
 */
export function clientOf(
  endpoints: string[],
  options: ClientOptions<"string", "string"> = {},
  ports: Partial<ClientPorts> = {},
) {
  const patience = ports.clock === undefined ? LONG_TIMEOUT : {};
  const all = { endpoints, retry: FAST, ...patience, ...options };
  const carrier = CARRIER === "direct" ? { transport: directTransport(all) } : {};
  const client = new TitanClient(all, { ...carrier, ...ports });
  afterTest(() => client.close());
  return client;
}

/** Returns the `ClientError` with which `call` rejects, and throws if it ends in any other way. */
export async function failureOf(call: Promise<unknown>): Promise<ClientError> {
  const error: unknown = await call.then(
    () => new Error("the call should have failed"),
    (error: unknown) => error,
  );
  if (!isClientError(error)) throw error;
  return error;
}

/** A promise and its resolver. */
export function gate(): { opened: Promise<void>; open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  return { opened, open };
}

/** Makes the node never answer puts, and resolves when the first has arrived. */
export function hang(node: FakeNode): Promise<void> {
  const arrived = gate();
  node.misbehave = (method) => {
    if (method !== "put") return undefined;
    arrived.open();
    return new Promise(() => {});
  };
  return arrived.opened;
}
