/** The real SDK on its own in-memory test server, with controls for the CLI's tests. */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import {
  ClientError,
  type ClientPorts,
  type ClusterStatus,
  type Interceptor,
  type NodeStatus,
  TitanClient,
} from "@titan/client";
import { createTestServer, type TestServer } from "@titan/client/testing";
import type { ByteClient, ByteEntry } from "../src/ports.js";

export type ClientErrorInit = ConstructorParameters<typeof ClientError>[0];
type Bytes = Uint8Array | string;

export interface TestClient extends ByteClient {
  /** Its clock moves only by `advance`. */
  readonly server: TestServer;
  /** A second client, whose calls are not recorded, failed or delayed. */
  readonly other: ByteClient;
  /** The methods of the unary calls so far. */
  readonly methods: string[];
  /** Errors for the next unary calls. Unlike those of `server.failNext`, they are not retried. */
  readonly failures: ClientErrorInit[];
  /** Delays unary calls until it resolves or they are aborted. */
  gate: Promise<void> | undefined;
  /** What `status` reports, because the test server is always a single healthy node. */
  cluster: ClusterStatus | undefined;
  nodeStatus: Partial<NodeStatus>;
  /** `close` only counts, so that several commands can use one client. */
  closeCount: number;
  seed(key: Bytes, value: Bytes, ttlMs?: number): Promise<unknown>;
  storedValue(key: Bytes, keyspace?: string): Promise<Buffer | undefined>;
  /** All entries, by their key in hex. */
  stored(keyspace?: string): Promise<Map<string, ByteEntry>>;
}

const BYTES = { keys: "bytes", values: "bytes" } as const;
const LIMITS = { maxValueBytes: 16 * 2 ** 20, maxBatchBytes: 16 * 2 ** 20 };

export function testClient(): TestClient {
  const server = createTestServer({ clock: "stopped", shards: 1, ...LIMITS });
  const other = server.client(BYTES);
  const intercept: Interceptor = async ({ method }, next) => {
    client.methods.push(method);
    const failure = client.failures.shift();
    if (failure !== undefined) throw new ClientError(failure);
    return next();
  };
  const sdk = new TitanClient(
    { ...BYTES, endpoints: [server.endpoint], interceptors: [intercept] },
    gated(server.ports, () => client.gate),
  );
  const status = sdk.status.bind(sdk);
  const client: TestClient = Object.assign(sdk, {
    server,
    other,
    methods: [],
    failures: [],
    gate: undefined,
    cluster: undefined,
    nodeStatus: {},
    closeCount: 0,
    async close() {
      client.closeCount += 1;
    },
    async status(endpoint = "127.0.0.1:7420", options = {}) {
      await status(server.endpoint, options);
      return { ...STATUS, endpoint, cluster: client.cluster, ...client.nodeStatus };
    },
    seed: (key, value, ttlMs) => other.put(key, Buffer.from(value), { ttlMs }),
    async storedValue(key, keyspace = "default") {
      const value = await other.keyspace(keyspace).get(key);
      return value && Buffer.from(value);
    },
    async stored(keyspace = "default") {
      const entries = new Map<string, ByteEntry>();
      for await (const entry of other.keyspace(keyspace).scan()) {
        const key = Buffer.from(entry.key);
        entries.set(key.toString("hex"), { ...entry, key });
      }
      return entries;
    },
  } satisfies Partial<TestClient>);
  return client;
}

function gated(ports: ClientPorts, gateOf: () => Promise<void> | undefined): ClientPorts {
  const connect: ClientPorts["transport"]["connect"] = async (...args) => {
    const connection = await ports.transport.connect(...args);
    const call = connection.call.bind(connection);
    connection.call = async (method, request, signal, ...rest) => {
      const gate = gateOf();
      if (gate !== undefined && !signal.aborted) await Promise.race([gate, once(signal, "abort")]);
      return call(method, request, signal, ...rest);
    };
    return connection;
  };
  return { ...ports, transport: { connect } };
}

const STATUS: Omit<NodeStatus, "cluster"> = {
  endpoint: "",
  nodeId: "n1",
  version: "1.2.3",
  uptimeMs: 90_061_000,
  requestsInFlight: 2,
  limits: {
    keyBytes: 65_535,
    valueBytes: 4 * 1024 * 1024,
    batchBytes: 16 * 1024 * 1024,
    batchOperations: 1_000,
    concurrentRequests: 1_024,
  },
  store: {
    keys: 1_234_567,
    liveBytes: 1_536,
    deadBytes: 512,
    dataFiles: 3,
    diskFreeBytes: 64 * 1024 ** 3,
    keyMemoryBytes: 1024,
    maxKeyMemoryBytes: 1024 ** 3,
  },
};
