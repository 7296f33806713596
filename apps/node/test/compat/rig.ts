/** Real nodes in a compatibility mode, and a client that learns their services by reflection. */

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ChannelCredentials, Client, credentials, Metadata } from "@grpc/grpc-js";
import { loadFileDescriptorSetFromBuffer, type ServiceDefinition } from "@grpc/proto-loader";
import { TitanClient } from "@titan/client";
import { ByteWriter } from "@titan/platform";
import { ServerReflectionDefinition } from "@titan/proto";
import { ManagedProcess, waitUntil } from "@titan/testkit";
import { createChannel, createClient } from "nice-grpc";
import { expect, onTestFinished } from "vitest";

const BIN = join(import.meta.dirname, "../../bin/titan-node.js");
/**
 * The blocks of ports that tests use. These ports, and the peer ports 10000 above them, are below
 * both the ephemeral range and the range of `freeAddresses`.
 */
const BLOCKS = { first: 1100, ports: 6, count: 150 };
const UNAVAILABLE = 14;

/** Its fields are known only at run time, as those of parsed JSON. */
export type Message = Record<string, ReturnType<typeof JSON.parse>>;
export type Call = (method: string, request?: Message) => Promise<Message>;

export interface Start {
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

async function listen(port: number): Promise<Server | undefined> {
  const server = createServer().listen({ port, host: "127.0.0.1", exclusive: true });
  return once(server, "listening").then(
    () => server,
    () => undefined,
  );
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server !== undefined) await once(server.close(), "close");
  return server !== undefined;
}

/** Addresses with consecutive ports, whose peer ports are free too. */
export async function consecutiveAddresses(): Promise<string[]> {
  for (let attempt = 0; attempt < 1000; attempt += 1) {
    const first = BLOCKS.first + BLOCKS.ports * randomInt(BLOCKS.count);
    const owner = await listen(first);
    if (owner === undefined) continue;
    onTestFinished(() => void owner.close());
    const ports = Array.from({ length: BLOCKS.ports - 1 }, (_, at) => first + 1 + at);
    const free = await Promise.all(ports.flatMap((port) => [isFree(port), isFree(port + 10_000)]));
    if (free.every(Boolean)) return ports.map((port) => `127.0.0.1:${port}`);
  }
  throw new Error("no ports are free");
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-compat-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function startProcess({ args = [], env }: Start): ManagedProcess {
  const variables = { TITAN_SHARDS: "2", TITAN_SYNC: "never", TITAN_REQUEST_TIMEOUT: "2m", ...env };
  const node = new ManagedProcess({ name: "titan-node", script: BIN, args, env: variables });
  onTestFinished(async () => void (await node.kill()));
  node.start();
  return node;
}

export function titanClient(options: ConstructorParameters<typeof TitanClient>[0]): TitanClient {
  const client = new TitanClient({ timeoutMs: 60_000, ...options }) as TitanClient;
  onTestFinished(() => client.close());
  return client;
}

export function until<Found>(what: string, probe: () => Promise<Found | undefined | false>) {
  return waitUntil(probe, { what });
}

async function reflect(address: string, symbol: string, security: ChannelCredentials) {
  const channel = createChannel(address, security, { "grpc.use_local_subchannel_pool": 1 });
  async function* question() {
    yield { messageRequest: { $case: "fileContainingSymbol" as const, value: symbol } };
  }
  const set = new ByteWriter();
  try {
    const reflection = createClient(ServerReflectionDefinition, channel);
    for await (const { messageResponse: answer } of reflection.serverReflectionInfo(question())) {
      if (answer?.$case !== "fileDescriptorResponse") throw new Error(`${symbol} is not reflected`);
      for (const file of answer.value.fileDescriptorProto) {
        set.u8(0x0a);
        set.sizedBytes(file);
      }
    }
  } finally {
    channel.close();
  }
  const options = { longs: Number, enums: String, defaults: true };
  return loadFileDescriptorSetFromBuffer(Buffer.from(set.finish()), options);
}

/**
 * @param symbol any service of the mode
 * @returns a function that takes `Service/Method`. Maps are lists of entries, and bytes are Buffers.
 */
export async function dial(
  address: string,
  symbol: string,
  {
    token,
    security = credentials.createInsecure(),
  }: { token?: string; security?: ChannelCredentials } = {},
): Promise<Call> {
  const loaded = await until("reflection", () => reflect(address, symbol, security));
  const client = new Client(address, security, { "grpc.use_local_subchannel_pool": 1 });
  onTestFinished(() => client.close());
  const metadata = new Metadata();
  if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
  return (name, request = {}) => {
    const [service, method = ""] = name.split("/");
    const definition = (loaded[`${symbol.split(".")[0]}.${service}`] as ServiceDefinition)[method];
    const { path, requestSerialize: encode, responseDeserialize: decode } = definition!;
    return new Promise((resolve, reject) => {
      client.makeUnaryRequest(path, encode, decode, request, metadata, (error, response) =>
        error ? reject(error) : resolve(response as Message),
      );
    });
  };
}

/** Repeats a call that found no quorum or leader, as happens on a loaded machine. */
export function withRetries(call: Call): Call {
  return async (method, request) => {
    const { response, error }: Message = await until(method, () =>
      call(method, request).then(
        (response): Message | false =>
          !/deadline|within \d+ ms|leader|available|is starting/.test(
            response["error"] || response["error_message"] || "",
          ) && { response },
        (error: { code?: number }) => error.code !== UNAVAILABLE && { error },
      ),
    );
    if (error !== undefined) throw error;
    return response;
  };
}

export async function expectValue(client: TitanClient, key: string, value: string): Promise<void> {
  const { found } = await until(key, async () => ({ found: await client.get(key) }));
  expect(found).toBe(value);
}
