/**
 * Sends the commits of one client.
 *
 * Under load, a commit that has read a key which another is writing waits for that one, instead of
 * queueing for its locks on the servers. Beyond a few at once, the commits of a group wait and share a request.
 * No commit in a request reads or writes what an earlier one writes, so the request has the effect
 * of its commits in order. If it is refused, it is split until each commit has its own answer.
 */
import {
  type CommitRequest,
  type CommitResult,
  classifyError,
  type KeyRead,
  type TransactionCall,
} from "@titan/kv-common";
import { ChurnMap, within } from "@titan/platform";
import { type ClientError, withOutcome } from "../../model/errors.js";
import { toLatin1 } from "../../model/keys.js";
import type { Clock } from "../../model/ports.js";
import type { Read } from "./reads.js";

const REQUESTS_PER_GROUP = 4;
/** With fewer requests in flight, a commit waits for no other, which may be stuck on a failed shard. */
const BUSY_REQUESTS = 4;
/** A shared request stays well below the server's default limits. */
const MAX_SHARED = { operations: 1_024, bytes: 256 * 1024 };
/** Smaller requests would get these errors too. */
const FAILS_ALL = ["timeout", "unavailable", "overloaded", "closed"];
/** The share of its remaining time that a commit waits for another that writes its keys. */
const PATIENCE = 0.25;
/** A request is overdue after this time, or four times that of the slowest recent one. */
const OVERDUE_MS = 1_000;
const MARGIN_MS = 10;

export interface CommitSender {
  readonly keyspace: string;
  /** The last part of the deadline, in which a commit may be held back. Load doubles it. */
  readonly lateMs: number;
  send(request: CommitRequest<Read>, leftMs: number, signal?: AbortSignal): Promise<CommitResult>;
}

class Commit {
  state: "waiting" | "sent" | "ended" = "waiting";
  resolve!: (result: CommitResult) => void;
  reject!: (error: unknown) => void;
  readonly result = new Promise<CommitResult>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });

  constructor(
    readonly sender: CommitSender,
    readonly request: CommitRequest<Read>,
    readonly call: TransactionCall,
  ) {
    call.onEndInCommit = (error) => {
      const message = `the commit was sent, but its answer has not arrived (${error.message})`;
      const isSent = this.state === "sent";
      this.state = "ended";
      this.reject(isSent ? withOutcome(error as ClientError, "unknown", message) : error);
    };
  }
}

export class CommitQueue {
  readonly #clock: Clock;
  /** The first commit that writes each key, until it has ended. */
  readonly #writers = new ChurnMap<string, Commit>();
  readonly #groups = new ChurnMap<string, { waiting: Commit[]; requests: number }>();
  #requests = 0;
  /** These may be stuck on a failed shard, so no commit has to share the fate of another meanwhile. */
  #overdue = 0;
  /** The duration of the slowest recent request, which fades with each faster one. */
  #slowestMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async commit(
    sender: CommitSender,
    request: CommitRequest<Read>,
    call: TransactionCall,
  ): Promise<CommitResult> {
    const commit = new Commit(sender, request, call);
    const nameOf = ({ key }: KeyRead): string => `${sender.keyspace}\u0100${toLatin1(key)}`;
    const checked =
      call.mayGiveWay === true && this.#requests >= BUSY_REQUESTS ? request.reads : [];
    for (;;) {
      const read = checked.find((one) => this.#writers.has(nameOf(one)));
      if (read === undefined) break;
      const other = (this.#writers.get(nameOf(read)) as Commit).result.catch(() => undefined);
      const hasWritten = other.then((result) => result?.committed === true);
      const waited = within(this.#clock, Math.ceil(PATIENCE * call.remainingMs()), hasWritten);
      const isChanged = await Promise.race([waited, commit.result]);
      if (isChanged === true) return { committed: false, keys: [read.key] };
      if (isChanged === undefined) break;
    }
    const names = request.writes.map(nameOf);
    for (const name of names) if (!this.#writers.has(name)) this.#writers.set(name, commit);
    const isAlone = call.group === undefined || request.ranges.length > 0 || this.#overdue > 0;
    void (isAlone ? this.#send([commit]) : this.#share(commit));
    try {
      return await commit.result;
    } finally {
      for (const name of names) if (this.#writers.get(name) === commit) this.#writers.delete(name);
    }
  }

  async #share(commit: Commit): Promise<void> {
    const name = `${commit.sender.keyspace}\u0100${commit.call.group}`;
    const group = this.#groups.get(name) ?? { waiting: [], requests: 0 };
    this.#groups.set(name, group);
    group.waiting.push(commit);
    if (group.requests === REQUESTS_PER_GROUP) return;
    group.requests += 1;
    while (group.waiting.length > 0)
      await this.#send(group.waiting.splice(0, countCompatible(group.waiting)));
    if (--group.requests === 0) this.#groups.delete(name);
  }

  /** Never rejects. */
  async #send(given: readonly Commit[]): Promise<void> {
    const commits = given.filter((one) => one.state !== "ended" && this.#hasTime(one));
    const [first] = commits;
    if (first === undefined) return;
    const isAlone = commits.length === 1;
    const leftMs = Math.max(...commits.map(({ call }) => call.remainingMs()));
    const startMs = this.#clock.monotonicMs();
    for (const commit of commits) commit.state = "sent";
    // The request itself then observes the deadline and the signal, and knows the outcome.
    if (isAlone) first.call.onEndInCommit = undefined;
    let changed = new Set<string>();
    const finish = this.#begin();
    try {
      const result = await (isAlone
        ? first.sender.send(first.request, leftMs, first.call.signal)
        : first.sender.send(merge(commits), leftMs));
      this.#slowestMs = Math.max(0.9 * this.#slowestMs, this.#clock.monotonicMs() - startMs);
      if (isAlone || result.committed) return commits.forEach(({ resolve }) => resolve(result));
      changed = new Set(result.keys.map(toLatin1));
    } catch (error) {
      const { kind, outcome } = classifyError(error);
      if (isAlone || outcome !== "not-applied" || FAILS_ALL.includes(kind))
        return commits.forEach(({ reject }) => reject(error));
    } finally {
      finish();
    }
    const rest = commits.filter((commit) => {
      const keys = commit.request.reads
        .map(({ key }) => key)
        .filter((key) => changed.has(toLatin1(key)));
      if (commit.state === "sent") commit.state = "waiting";
      if (keys.length > 0) commit.resolve({ committed: false, keys });
      return keys.length === 0;
    });
    const count = rest.length < commits.length ? rest.length : rest.length >> 1;
    await Promise.all([this.#send(rest.slice(0, count)), this.#send(rest.slice(count))]);
  }

  /** Counts a request until the returned function is called. */
  #begin(): () => void {
    let isOverdue = false;
    const cancel = this.#clock.schedule(
      Math.max(OVERDUE_MS, Math.ceil(4 * this.#slowestMs)),
      () => {
        isOverdue = true;
        this.#overdue += 1;
        for (const { waiting } of this.#groups.values())
          for (const commit of waiting.splice(0)) void this.#send([commit]);
      },
    );
    this.#requests += 1;
    return () => {
      cancel();
      this.#requests -= 1;
      this.#overdue -= Number(isOverdue);
    };
  }

  /** A commit that its deadline cuts off has an unknown outcome. One that is never sent has not. */
  #hasTime({ call, sender }: Commit): boolean {
    const lateMs = this.#requests > 0 ? 2 * sender.lateMs : sender.lateMs;
    return call.remainingMs() >= Math.min(lateMs, 2 * this.#slowestMs + MARGIN_MS);
  }
}

/** How many of the first commits can share a request; at least one. */
function countCompatible(commits: readonly Commit[]): number {
  if (commits.length === 1) return 1;
  const revisions = new Map<string, number | "written">();
  let [count, operations, bytes] = [0, 0, 0];
  for (const { request } of commits) {
    const { reads, writes } = request;
    operations += reads.length + writes.length;
    for (const { key } of reads) bytes += key.length;
    for (const { key, value } of writes) bytes += key.length + (value?.length ?? 0);
    if (operations > MAX_SHARED.operations || bytes > MAX_SHARED.bytes) break;
    const differs = ({ key, revision }: Read): boolean =>
      (revisions.get(toLatin1(key)) ?? revision) !== revision;
    if (reads.some(differs) || writes.some(({ key }) => revisions.get(toLatin1(key)) === "written"))
      break;
    for (const { key, revision } of reads) revisions.set(toLatin1(key), revision);
    for (const { key } of writes) revisions.set(toLatin1(key), "written");
    count += 1;
  }
  return Math.max(1, count);
}

function merge(commits: readonly Commit[]): CommitRequest<Read> {
  const reads = commits.flatMap(({ request }) => request.reads);
  return {
    reads: [...new Map(reads.map((read) => [toLatin1(read.key), read])).values()],
    ranges: [],
    writes: commits.flatMap(({ request }) => request.writes),
  };
}
