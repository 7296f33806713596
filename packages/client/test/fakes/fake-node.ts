/** The published test server behind a real gRPC port, with hooks that make calls fail or wait. */
import {
  ClusterServiceDefinition,
  type ClusterServiceImplementation,
  type ClusterStatus,
  GetRequest,
  KvServiceDefinition,
  type KvServiceImplementation,
  PipelineServiceDefinition,
  PutRequest,
  type ScanRequest,
  type ScanResponse,
} from "@titan/proto";
import { type CallContext, createServer, ServerError, Status } from "nice-grpc";
import { errorDetailsServerMiddleware } from "nice-grpc-error-details";
import type { UnaryCalls } from "../../src/gen/unary-calls.js";
import { type Connection, RpcFailure } from "../../src/index.js";
import { createTestServer } from "../../src/testing/index.js";
import { CARRIER, DirectPort } from "./fake-direct.js";
import { pipelineOf } from "./fake-pipeline.js";
import { titanError } from "./titan-error.js";

const NEVER = new AbortController().signal;
/** High enough that tests reach the limits of gRPC and of the client first. */
const LIMITS = { maxValueBytes: 2 ** 26, maxBatchBytes: 2 ** 26 };

/** Runs before each call; may throw, wait, or do nothing. */
export type Misbehaviour = (method: string, context: CallContext) => Promise<void> | void;

export class FakeNode {
  readonly #server: ReturnType<typeof createServer>;
  /** Calls that arrived, by method. */
  readonly calls: string[] = [];
  /** The administrative commands that the node has received. */
  readonly orders: string[] = [];
  /** The cluster status that `getStatus` returns. */
  cluster: ClusterStatus | undefined;
  /** Highest number of unary calls in progress at once. */
  peak = 0;
  /** Scan streams open now. */
  openScans = 0;
  /** The number of calls in each pipeline frame that has arrived. */
  readonly frames: number[] = [];
  /** Aborting it makes the pipelines announce a shutdown and refuse later calls. */
  readonly stopping = new AbortController();
  /** Makes the pipelines answer each call as if its answer were too large for them. */
  answersTooLarge = false;
  misbehave: Misbehaviour = () => {};
  /** Runs after each call has taken effect, so that a test can lose the answer. */
  misbehaveAfter: Misbehaviour = () => {};
  /** Runs before each page of a scan, with its number in the stream. */
  beforePage: (page: number) => Promise<void> | void = () => {};
  pageSize = 3;
  /** How often a batch's response repeats its revisions. A high number makes the response large. */
  batchPositions = 1;
  readonly #memory: Connection;
  #running = 0;

  private constructor(
    server: ReturnType<typeof createServer>,
    memory: Connection,
    readonly port: number,
    readonly direct: DirectPort | undefined,
  ) {
    this.#memory = memory;
    this.#server = server;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** @param pipelines false to act as a server without the pipeline service */
  static async start(port = 0, pipelines = true, carrier = CARRIER): Promise<FakeNode> {
    const { ports, endpoint: address } = createTestServer({
      clock: "stopped",
      shards: 1,
      ...LIMITS,
    });
    const memory = await ports.transport.connect({ host: "", port, address }, NEVER, () => {});
    const server = createServer().use(errorDetailsServerMiddleware);
    let node: FakeNode | undefined;
    const self = (): FakeNode => {
      if (node === undefined) throw new ServerError(Status.UNAVAILABLE, "not started");
      return node;
    };
    const kv = kvService(self);
    server.add(KvServiceDefinition, kv);
    const pipeline = pipelineOf(kv, self);
    if (pipelines) server.add(PipelineServiceDefinition, { pipeline });
    server.add(ClusterServiceDefinition, clusterService(self));
    const direct = carrier === "direct" ? new DirectPort() : undefined;
    const grpcPort = await server.listen(`127.0.0.1:${direct ? 0 : port}`);
    const publicPort = (await direct?.listen(port, grpcPort, pipeline)) ?? grpcPort;
    node = new FakeNode(server, memory, publicPort, direct);
    return node;
  }

  /** Cuts every connection and stops listening. */
  kill(): void {
    this.direct?.kill();
    this.#server.forceShutdown();
  }

  /** Shuts down gracefully: finishes the running calls, and accepts no new ones. */
  async stop(): Promise<void> {
    this.direct?.stop();
    await this.#server.shutdown();
  }

  count(method: string): number {
    return this.calls.filter((each) => each === method).length;
  }

  async enter<T>(method: string, context: CallContext, work: () => T | Promise<T>): Promise<T> {
    this.calls.push(method);
    this.#running += 1;
    this.peak = Math.max(this.peak, this.#running);
    try {
      await this.misbehave(method, context);
      const answer = await work();
      await this.misbehaveAfter(method, context);
      return answer;
    } finally {
      this.#running -= 1;
    }
  }

  /** Calls the test server without the hooks. The call takes effect before this returns. */
  async call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
  ): Promise<UnaryCalls[M][1]> {
    try {
      return await this.#memory.call(method, request, NEVER, Infinity);
    } catch (error) {
      if (!(error instanceof RpcFailure) || error.info === undefined) throw error;
      const status = Status[Status[error.status] as keyof typeof Status];
      throw titanError(status, error.info.reason, error.info);
    }
  }

  put(key: Uint8Array, value: Uint8Array, ttlMs: number): void {
    void this.call("put", PutRequest.fromPartial({ key, value, ttlMs }));
  }

  async read(key: Uint8Array): Promise<{ readonly value: Uint8Array } | undefined> {
    const answer = await this.call("get", GetRequest.fromPartial({ key }));
    return answer.found ? answer : undefined;
  }

  async *pages(request: ScanRequest): AsyncGenerator<ScanResponse, void> {
    yield* this.#memory.scan({ ...request, pageSize: this.pageSize }, NEVER);
  }
}

function missing(): never {
  throw new ServerError(Status.UNIMPLEMENTED, "not in the fake");
}

function kvService(self: () => FakeNode): KvServiceImplementation {
  const forward =
    <M extends keyof UnaryCalls>(method: M) =>
    (request: UnaryCalls[M][0], context: CallContext) =>
      self().enter(method, context, () => self().call(method, request));
  return {
    put: forward("put"),
    get: forward("get"),
    delete: forward("delete"),
    compareAndSet: forward("compareAndSet"),
    increment: forward("increment"),
    async batch(request, context) {
      const { revisions } = await forward("batch")(request, context);
      return { revisions: Array(self().batchPositions).fill(revisions).flat() };
    },
    async *scan(request, context) {
      const node = self();
      node.openScans += 1;
      try {
        await node.enter("scan", context, () => {});
        let page = 0;
        for await (const answer of node.pages(request)) {
          await node.beforePage(page++);
          if (context.signal.aborted) return;
          yield answer;
        }
      } finally {
        node.openScans -= 1;
      }
    },
    txn: missing,
    watch: missing,
    openSession: (request, context) =>
      self().enter("openSession", context, () => self().call("openSession", request)),
    closeSession: missing,
  };
}

function clusterService(self: () => FakeNode): ClusterServiceImplementation {
  return {
    getStatus: (_request, context) =>
      self().enter("getStatus", context, () => ({
        nodeId: `node-${self().port}`,
        version: "1.2.3",
        limits: { keyBytes: 65_535 },
        cluster: self().cluster,
      })),
    listKeyspaces: missing,
    createKeyspace: missing,
    dropKeyspace: missing,
    getClusterMap: missing,
    leave: ({ nodeId, cancel }, context) =>
      self().enter("leave", context, () => {
        self().orders.push(`${cancel ? "stay" : "leave"} ${nodeId}`);
        return { replicas: cancel ? 0 : 5 };
      }),
    setBalancer: ({ paused }, context) =>
      self().enter("setBalancer", context, () => {
        self().orders.push(paused ? "pause" : "resume");
        return {};
      }),
    transferLeader: ({ shard, nodeId }, context) =>
      self().enter("transferLeader", context, () => {
        self().orders.push(`transfer ${shard} ${nodeId}`);
        return {};
      }),
    initCluster: missing,
    hello: missing,
    join: missing,
  };
}
