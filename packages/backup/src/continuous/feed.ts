/**
 * Reads a continuous backup (a *feed*), to which a follower may be adding meanwhile. `types.ts`
 * defines its cuts, deltas and bases.
 */

import { checkOptions, throwIfAborted } from "@titan/platform";
import { ChangeSet, QuorumChangeSet } from "@titan/proto";
import { DELTAS, deltaName, parseDeltaName, partName } from "../format/feed-names.js";
import { adviceFor } from "../format/sources.js";
import { type Chain, openChain } from "../format/verify.js";
import { closing } from "../model/closing.js";
import { BackupError, corrupt } from "../model/errors.js";
import type { FeedInterval } from "../model/feed-options.js";
import { VERIFY_OPTIONS, type VerifyOptions } from "../model/options.js";
import { type BackupStorage, listNames, locationOf } from "../model/storage.js";
import { type Findings, loadFindings } from "./damage.js";
import { type CutRecord, FeedStore } from "./feed-store.js";
import { isFeed, toStorage } from "./location.js";
import { type OpenPlan, Planner } from "./planner.js";
import type {
  Delta,
  DeltaPage,
  FeedBase,
  FeedCatalog,
  FeedCut,
  FeedIdentity,
  FeedPlan,
  FeedStep,
} from "./types.js";

/** How many deltas are requested at once, which hides the latency of object storage. */
const READ_AHEAD = 16;
/** A delta of up to this size is kept in memory, and a larger one is read again. */
const KEPT_BYTES = 4 * 1024 * 1024;
/** A listing costs more than a read, so only some polls look for cuts beyond a missing one. */
const POLLS_PER_LISTING = 30;

interface Loaded {
  readonly record: CutRecord;
  readonly delta: Delta;
}

/** @throws BackupError */
export async function openFeed(
  location: string | BackupStorage,
  options: VerifyOptions = {},
): Promise<Feed> {
  return new Feed(await openStore(location, options, "openFeed()"), options);
}

/** @param caller the name of the public function, for errors about its options */
export async function openStore(
  location: string | BackupStorage,
  options: VerifyOptions,
  caller: string,
): Promise<FeedStore> {
  checkOptions(options, VERIFY_OPTIONS, caller);
  const storage = toStorage(location, options.signal);
  const store = (await isFeed(storage)) && (await FeedStore.open(storage, options.encryptionKey));
  if (store) return store;
  const names = await listNames(storage, { shallow: true }).catch(() => []);
  const advice =
    adviceFor(storage, names) ?? "specify a directory created by `titan backup --follow`";
  const message = `${storage.location} contains no continuous backup: ${advice}`;
  throw new BackupError("BACKUP_FORMAT", message);
}

/** A reader of a feed. It needs no closing, and all its methods throw `BackupError`s. */
export class Feed {
  readonly location: string;
  readonly identity: FeedIdentity;
  readonly #store: FeedStore;
  readonly #options: VerifyOptions;
  #emptyPolls = 0;
  #current: CutRecord | undefined;

  constructor(store: FeedStore, options: VerifyOptions) {
    this.location = store.storage.location;
    this.identity = store.identity;
    this.#store = store;
    this.#options = options;
  }

  /** @param findings by default, those that verifications have saved */
  async planner(findings?: Findings): Promise<Planner> {
    const store = this.#store;
    const seen = { entries: await store.entries(), head: await store.head() };
    return new Planner(store, this, { ...seen, findings: findings ?? (await loadFindings(store)) });
  }

  /** The periods that can be restored, oldest first. It lists all deltas. */
  async intervals(): Promise<FeedInterval[]> {
    return (await (await this.planner()).survey()).intervals;
  }

  /** The end of the last of those periods. It lists only the deltas since the last base. */
  async lastMs(): Promise<number | undefined> {
    return (await this.planner()).lastMs();
  }

  /**
   * Selects the last cut that was complete by a time, in milliseconds since the Unix epoch.
   * @throws BackupError `BACKUP_MISMATCH`, with the nearest times that work, if no interval has it
   */
  async plan(at: number | "latest"): Promise<FeedPlan> {
    return (await this.planner(new Map())).plan(at);
  }

  /**
   * Checks every byte that a moment needs, and falls back to older bases. It ignores saved findings,
   * since the files may have been repaired.
   */
  async open(at: number | "latest", planner?: Planner): Promise<OpenPlan> {
    return (planner ?? (await this.planner(new Map()))).open(at, this.#options);
  }

  /** The finished bases, oldest first. */
  async bases(): Promise<FeedBase[]> {
    const bases: FeedBase[] = [];
    for (const entry of await this.#store.entries()) bases.push(await this.#store.base(entry));
    return bases;
  }

  async cut(sequence: number): Promise<FeedCut> {
    return (await this.#store.cutRecord(sequence)).cut;
  }

  async catalog(sequence: number): Promise<FeedCatalog> {
    return this.#store.catalogOf(await this.#store.cutRecord(sequence));
  }

  /** Checks every byte of a base and its parent. The caller closes the result. */
  async openBase({ name, parent, manifest }: FeedBase): Promise<Chain> {
    const names = parent === undefined ? [name] : [parent, name];
    const sources = names.map((one) => this.#store.baseStorage(one));
    const chain = await openChain(sources, this.#options);
    if (chain.manifest.checksum === manifest.checksum) return chain;
    await chain.close();
    throw corrupt(this.#store.baseStorage(name).location, "it was replaced by another backup");
  }

  /** Yields the deltas after one cut up to another, in order. Each is verified first. */
  async *deltas(after: number, through: number): AsyncGenerator<Delta, void> {
    const ahead: Promise<Loaded | undefined>[] = [];
    let previous: CutRecord | undefined;
    try {
      for (let sequence = after + 1; sequence <= through; sequence += 1) {
        while (ahead.length < READ_AHEAD && sequence + ahead.length <= through) {
          const loading = this.#load(sequence + ahead.length);
          loading.catch(() => {});
          ahead.push(loading);
        }
        const { record, delta } = (await ahead.shift()) ?? this.#store.missing(deltaName(sequence));
        if (!follows(record, previous)) {
          const location = locationOf(this.#store.storage, deltaName(sequence));
          throw corrupt(location, "it does not continue from the previously saved changes");
        }
        previous = record;
        yield delta;
      }
    } finally {
      await Promise.allSettled(ahead);
    }
  }

  /** Returns what follows a cut, without waiting. A delta is verified before it is returned. */
  async next(after: FeedCut | number): Promise<FeedStep> {
    const sequence = typeof after === "number" ? after : after.sequence;
    let current = this.#current?.cut.sequence === sequence ? this.#current : undefined;
    let loaded = await this.#load(sequence + 1);
    if (loaded === undefined) {
      current ??= await this.#store.readableCut(sequence);
      this.#current = current;
      const shouldList = this.#emptyPolls % POLLS_PER_LISTING === 0;
      if (current !== undefined && !(shouldList && (await this.#hasCutAfter(sequence)))) {
        this.#emptyPolls += 1;
        return { type: "end", throughMs: await this.#store.idleThrough(current) };
      }
      // It may have been written just now.
      loaded = await this.#load(sequence + 1);
    }
    if (loaded === undefined || !follows(loaded.record, current)) return { type: "gap" };
    this.#current = loaded.record;
    return { type: "delta", delta: loaded.delta };
  }

  async #hasCutAfter(sequence: number): Promise<boolean> {
    const names = this.#store.storage.list({ prefix: DELTAS, after: deltaName(sequence) });
    for await (const { name } of names) if (parseDeltaName(name)?.isPart === false) return true;
    return false;
  }

  async #load(sequence: number): Promise<Loaded | undefined> {
    throwIfAborted(this.#options.signal);
    const opened = await this.#store.openObject<CutRecord>(deltaName(sequence));
    if (opened === undefined) return undefined;
    const { record } = opened;
    let kept: Buffer[] | undefined = record.parts === 0 ? [] : undefined;
    let bytes = 0;
    try {
      for await (const frame of opened.data()) {
        bytes += frame.length;
        if (bytes > KEPT_BYTES) kept = undefined;
        kept?.push(frame);
      }
    } finally {
      await opened.close().catch(() => {});
    }
    for await (const _ of this.#framesOf(partsOf(record))) throwIfAborted(this.#options.signal);
    const frames = () => kept ?? this.#framesOf([...partsOf(record), deltaName(sequence)]);
    const pages = () => pagesOf(frames(), record.asOfMs);
    return { record, delta: { cut: record.cut, catalog: record.catalog, pages } };
  }

  async *#framesOf(names: readonly string[]): AsyncGenerator<Buffer> {
    for (const name of names) {
      const opened = (await this.#store.openObject(name)) ?? this.#store.missing(name);
      await using _ = closing(opened);
      yield* opened.data();
    }
  }
}

function partsOf({ cut, id, parts }: CutRecord): string[] {
  return Array.from({ length: parts }, (_, part) => partName(cut.sequence, id, part));
}

function follows({ cut, previous }: CutRecord, before: CutRecord | undefined): boolean {
  return cut.run !== cut.sequence && (before === undefined || previous?.id === before.id);
}

async function* pagesOf(
  frames: Iterable<Buffer> | AsyncIterable<Buffer>,
  asOfMs: number,
): AsyncGenerator<DeltaPage> {
  for await (const frame of frames) {
    for (const changes of ChangeSet.decode(frame).keyspaces) yield { ...changes, asOfMs };
    // The times to live of quorum keys count from the Unix epoch.
    for (const changes of QuorumChangeSet.decode(frame).keyspaces) yield { ...changes, asOfMs: 0 };
  }
}
