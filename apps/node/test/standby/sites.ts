/**
 * A primary cluster and a standby cluster in this process. The follower writes the primary's
 * continuous backup, and the restorer applies it to the standby.
 */
import { type ClientOptions, TitanClient } from "@titan/client";
import {
  type FollowOptions,
  type FollowProgress,
  type FollowRestoreOptions,
  followBackup,
  followRestore,
  memoryStorage,
} from "@titan/client/backup";
import { TestCluster, type TestClusterOptions } from "../../src/testing/test-cluster.js";

export interface Running<Result> {
  /** The result, or the error. */
  readonly ended: Promise<Result | Error>;
  stop(): Promise<Result | Error>;
}

export class Sites implements AsyncDisposable {
  readonly objects = new Map<string, Uint8Array>();
  readonly storage = memoryStorage({ objects: this.objects });
  readonly warnings: string[] = [];
  readonly primary: TestCluster;
  readonly standby: TestCluster;
  /** A change applies to the nodes that start afterwards. */
  readonly standbyOptions: TestClusterOptions;
  readonly from: TitanClient;
  readonly to: TitanClient;
  readonly #running: Running<unknown>[] = [];
  readonly #clients: TitanClient[] = [];
  #saved: FollowProgress | undefined;

  private constructor(primary: TestCluster, standby: TestCluster, options: TestClusterOptions) {
    this.standbyOptions = options;
    this.primary = primary;
    this.standby = standby;
    this.from = this.connect(primary);
    this.to = this.connect(standby);
  }

  static async start(
    standby: TestClusterOptions = {},
    primary: TestClusterOptions = {},
  ): Promise<Sites> {
    const waitTimeoutMs = 120_000;
    const options = { nodes: 1, shards: 3, standby: true, waitTimeoutMs, ...standby };
    const clusters = await Promise.all([
      TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs, ...primary }),
      TestCluster.start(options),
    ]);
    return new Sites(...clusters, options);
  }

  /** Both clusters serve the HTTP API. */
  static async startWithApi(): Promise<Sites> {
    const primary = { nodes: 1, shards: 2, waitTimeoutMs: 120_000, apiAddr: "127.0.0.1:0" };
    const standby = { ...primary, shards: 3, standby: true };
    const clusters = await Promise.all([TestCluster.start(primary), TestCluster.start(standby)]);
    return new Sites(...clusters, standby);
  }

  connect(cluster: TestCluster, options: Partial<ClientOptions> = {}): TitanClient {
    const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
    const client = new TitanClient({ endpoints, timeoutMs: 30_000, ...options }) as TitanClient;
    this.#clients.push(client);
    return client;
  }

  follow(options: FollowOptions = {}, client = this.from): Running<unknown> {
    const onProgress = (progress: FollowProgress): void => {
      this.#saved = progress;
    };
    return this.#run((signal) =>
      followBackup(client, this.storage, { intervalMs: 100, ...options, signal, onProgress }),
    );
  }

  restore(options: FollowRestoreOptions = {}, client = this.to): Running<string> {
    const onWarning = (message: string) => this.warnings.push(message);
    return this.#run((signal) =>
      followRestore(client, this.storage, { pollMs: 20, onWarning, ...options, signal }),
    );
  }

  /** Resolves with a time by which the backup has every write so far. */
  async saved(): Promise<number> {
    // The first report may be of a cut that was in progress.
    for (let reports = 0; reports < 2; reports += 1) {
      const before = this.#saved;
      const isSaved = () => this.#saved?.isRestorable === true && this.#saved.error === undefined;
      await this.primary.until("a cut is saved", () => this.#saved !== before && isSaved());
    }
    return this.#saved?.throughMs ?? 0;
  }

  /** Resolves when the standby has every write so far. */
  async shipped(client = this.to): Promise<void> {
    const timeMs = await this.saved();
    await this.standby.until("the standby has caught up", async () => {
      const { moment = "" } = (await client.status()).cluster?.standby ?? {};
      return Date.parse(moment) >= timeMs;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.map((one) => one.stop()));
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all([this.primary.shutdown(), this.standby.shutdown()]);
  }

  #run<Result>(work: (signal: AbortSignal) => Promise<Result>): Running<Result> {
    const stopping = new AbortController();
    const ended = work(stopping.signal).catch((error: unknown) => error as Error);
    const stop = () => {
      stopping.abort();
      return ended;
    };
    this.#running.push({ ended, stop });
    return { ended, stop };
  }
}

export async function contents(
  reader: Pick<TitanClient, "entries">,
): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for await (const { key, value } of reader.entries()) found[key] = value;
  return found;
}
