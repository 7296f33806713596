/**
 * A fake cluster of one shard for tests of continuous backups. It answers the backup follower's
 * calls from an in-memory log, on a virtual clock.
 */

import { ManualClock } from "@titan/platform/testing";
import {
  ChangeSet,
  type ListChangesRequest,
  type ListQuorumChangesRequest,
  QuorumChangeSet,
  type ReportBackupRequest,
  type TakeCutRequest,
} from "@titan/proto";
import { openFeed } from "../../../backup/src/continuous/feed.js";
import {
  type BackupClient,
  type FollowOptions,
  type FollowProgress,
  followBackup,
  type MemoryStorageOptions,
  memoryStorage,
} from "../../src/backup/index.js";

type State = Record<string, string>;
type Handler = (request: never) => unknown;

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

export class Rig {
  readonly clock = new ManualClock();
  readonly objects = new Map<string, Uint8Array>();
  readonly warnings: string[] = [];
  readonly storage = memoryStorage({
    objects: this.objects,
    intercept: async (operation, name, run) => this.onStorage?.(operation, name, run) ?? run(),
  });
  onStorage: MemoryStorageOptions["intercept"];
  /** Runs before each call, and may delay it or fail it. */
  onCall: ((method: string) => unknown) | undefined;
  clusterId = "cluster-1";
  featureLevel: number | undefined = 12;
  address = "primary:7420";
  /** The addresses at which other copies of the cluster answer. */
  readonly reachable = new Set<string>();
  /** When the node started. */
  startedMs = this.clock.wallMs();
  /** The history has the changes after this revision. */
  floor = 0;
  cuts = 0;
  openSnapshots = 0;
  epoch = 1;
  /** By how many epochs the returned cluster map lags behind `epoch`. */
  mapLag = 0;
  /** Identifies the shard's history. A test changes it to simulate a rollback. */
  era = 1;
  readonly reports: NonNullable<ReportBackupRequest["feed"]>[] = [];
  /** Keys that begin with this are in the quorum keyspace 2, which a test has to add. */
  readonly quorumPrefix = "quorum/";
  isNodeDown = false;
  keyspaces: { name: string; id: number; defaultTtlMs: number; quorum?: object }[] = [
    { name: "default", id: 1, defaultTtlMs: 0 },
  ];
  /**
   * The shard's log. An entry's revision is its index plus 1. Cuts and pins (views for a backup)
   * add entries without a key.
   */
  readonly log: { key?: string; value?: string | undefined }[] = [];
  #draws = 0;
  #reportedMs = 0;

  get nowMs(): number {
    return this.clock.wallMs();
  }

  put(key: string, value: string | undefined): void {
    this.log.push({ key, value });
  }

  /** Writes a key each second. */
  async busy(seconds: number): Promise<void> {
    for (let at = 0; at < seconds; at += 1) {
      this.put(`k${this.log.length % 7}`, `${this.log.length}`);
      await this.clock.advanceAsync(1_000);
    }
  }

  state(revision = this.log.length): State {
    const state = new Map(this.log.slice(0, revision).map(({ key, value }) => [key, value]));
    return Object.fromEntries([...state].filter(([, value]) => value !== undefined)) as State;
  }

  follow(options: FollowOptions = {}) {
    const stopping = new AbortController();
    const follower = {
      progress: undefined as FollowProgress | undefined,
      error: undefined as unknown,
      stop: async (): Promise<FollowProgress | undefined> => {
        stopping.abort();
        await this.clock.advanceAsync(0);
        return done;
      },
    };
    const done = followBackup(this.client(), this.storage, {
      signal: stopping.signal,
      onProgress: (progress) => {
        follower.progress = progress;
      },
      onWarning: (message) => this.warnings.push(message),
      ...options,
    }).catch((error: unknown) => {
      follower.error = error;
      return undefined;
    });
    return follower;
  }

  /** What a restore of that moment would write. */
  async restored(at: number | "latest", encryptionKey?: string): Promise<State> {
    const feed = await openFeed(this.storage, { encryptionKey });
    const { plan, chain } = await feed.open(at);
    const state = new Map<string, string>();
    for await (const { entries } of chain.pages()) {
      for (const { key, value } of entries) state.set(text(key), text(value));
    }
    await chain.close();
    for await (const delta of feed.deltas(plan.base.from, plan.cut.sequence)) {
      for await (const { puts, deletes } of delta.pages()) {
        for (const { key, value } of puts) state.set(text(key), text(value));
        for (const key of deletes) state.delete(text(key));
      }
    }
    return Object.fromEntries(state);
  }

  names(pattern: RegExp): string[] {
    return [...this.objects.keys()].filter((name) => pattern.test(name)).sort();
  }

  client(): BackupClient {
    const handlers: Record<string, Handler> = {
      getClusterMap: () => ({
        clusterId: this.clusterId,
        epoch: this.epoch - this.mapLag,
        shards: [{}],
        nodes: [{ grpcAddr: this.address }],
        keyspaces: this.keyspaces,
        site: {
          runs: [`${this.startedMs}`],
          uptimeMs: this.nowMs - this.startedMs,
          wallMs: this.nowMs,
        },
      }),
      getStatus: () => ({
        cluster: {
          featureLevel: this.featureLevel,
          nodes: [],
          backups: {
            continuous: this.reports
              .slice(-1)
              .map((feed) => ({ ...feed, silent: this.nowMs - this.#reportedMs > 45_000 })),
          },
        },
      }),
      getStandby: () => ({ standby: {}, term: 0, holder: "" }),
      listQuotas: () => ({ quotas: [] }),
      exportAccess: () => ({ rules: new Uint8Array(0) }),
      renewPins: () => ({ pins: [] }),
      renewSnapshot: () => ({}),
      releaseSnapshot: () => ({ open: (this.openSnapshots -= 1) }),
      takeCut: (request: TakeCutRequest) => this.#takeCut(request),
      listChanges: (request: ListChangesRequest) => ({
        ...this.#listChanges(request),
        era: this.era,
        diverged: (request.era ?? this.era) !== this.era,
      }),
      listKeyspaces: () => ({ keyspaces: this.keyspaces }),
      listQuorumChanges: (request: ListQuorumChangesRequest) => this.#listQuorumChanges(request),
      readQuorumChanges: ({ keys: [key = ""] }: { keys: string[] }) => {
        const puts = this.#entries([key], this.log.length);
        const set = { keyspaceId: 2, puts, deletes: puts.length > 0 ? [] : [Buffer.from(key)] };
        return {
          changes: QuorumChangeSet.encode({ keyspaces: [set] }).finish(),
          count: 1,
          bytes: 1,
        };
      },
      reportBackup: ({ feed }: ReportBackupRequest) => {
        this.#reportedMs = this.nowMs;
        return { count: feed && this.reports.push(feed) };
      },
      pinShards: () => {
        const pin = { shard: 0, node: 1, revision: this.log.push({}), pinnedAtMs: this.nowMs };
        return { pins: [{ ...pin, keys: 0 }], keyspaces: this.keyspaces };
      },
      readPin: ({ pin, keyspaceId }: { pin: { revision: number }; keyspaceId: number }) => {
        const keys = Object.keys(this.state(pin.revision))
          .filter((key) => this.#keyspaceOf(key) === keyspaceId)
          .sort();
        return { entries: this.#entries(keys, pin.revision), more: false, lost: "" };
      },
    };
    const call = async (method: string, request: never) => {
      await this.onCall?.(method);
      return { answer: handlers[method]?.(request) ?? {} };
    };
    const random = { nextInt: () => (this.#draws += 1) };
    const connect = async ({ host, port }: { host: string; port: number }) => ({
      call: async () => ({ isMember: this.reachable.has(`${host}:${port}`) }),
      close: () => {},
    });
    const caller = {
      context: { clock: this.clock, random },
      options: { endpoints: [] },
      ports: {
        transport: { withoutToken: () => (this.reachable.size > 0 ? { connect } : undefined) },
      },
      call,
    };
    return { shared: { caller } } as unknown as BackupClient;
  }

  #keyspaceOf(key: string): number {
    return key.startsWith(this.quorumPrefix) ? 2 : 1;
  }

  #listQuorumChanges({ journals: [after] }: ListQuorumChangesRequest) {
    const all = this.log.flatMap(({ key = "" }) => (this.#keyspaceOf(key) === 2 ? key : []));
    const position = Buffer.from(`${all.length}`);
    const journals = [1, 2, 3].map((node) => ({
      node,
      position,
      read: node < 3 || !this.isNodeDown,
    }));
    return { journals, keys: after ? all.slice(Number(text(after.position))) : [], lost: !after };
  }

  #takeCut({ revisions, unlessEpoch }: TakeCutRequest) {
    const { clusterId, epoch, keyspaces } = this;
    const earlier = revisions[0]?.revision ?? Infinity;
    const isIdle = this.log.slice(earlier).every(({ key }) => key === undefined);
    if (isIdle && unlessEpoch === epoch) return { clusterId, snapshotId: new Uint8Array(0) };
    const revision = this.log.push({});
    this.cuts += 1;
    this.openSnapshots += 1;
    return {
      ...{ clusterId, epoch, keyspaces, leaseMs: 30_000, wallMs: this.nowMs },
      snapshotId: Buffer.from(`${revision}`),
      revisions: [{ shard: 0, revision }],
      since: earlier <= revision ? revisions : [],
    };
  }

  /** Each page has one change. */
  #listChanges({ snapshotId, position, keyspaces }: ListChangesRequest) {
    const [after, through] = [position?.after ?? 0, Number(text(snapshotId))];
    if (after < this.floor) return { overflowed: true };
    const { key } = this.log[after] ?? {};
    const keys =
      key === undefined || keyspaces.length === 0 || this.#keyspaceOf(key) === 2 ? [] : [key];
    const puts = this.#entries(keys, through);
    const deletes = puts.length > 0 ? [] : keys.map((one) => Buffer.from(one));
    const changes = ChangeSet.encode({ keyspaces: [{ keyspaceId: 1, puts, deletes }] }).finish();
    const next = after + 1 < through ? { after: after + 1 } : undefined;
    return { changes, count: keys.length, bytes: changes.length, next };
  }

  #entries(keys: readonly string[], through: number) {
    return keys.flatMap((key) => {
      const at = this.log.slice(0, through).findLastIndex((entry) => entry.key === key);
      const { value } = this.log[at] ?? {};
      if (value === undefined) return [];
      return { key: Buffer.from(key), value: Buffer.from(value), revision: at + 1 };
    });
  }
}
