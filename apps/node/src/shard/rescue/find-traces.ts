/**
 * Searches a shard's log for transactions that are partly missing from a *rescue*, a backup of the
 * surviving replicas after a majority was lost.
 *
 * Another shard is *behind* if its saved state lacks an entry on which this shard depends. Each
 * affected transaction is reported as a *trace* with its keys. A shard for which the search cannot list
 * all of them is reported as *unexplained*. A transaction's *home* is the shard that decides it.
 */

import { fromStoreKey } from "../../model/kv/keyspace.js";
import { decode } from "../../model/layout.js";
import { changesOf, readParts } from "../state/prepared-table.js";
import { readShardHead } from "../state/system-keys.js";
import { effectAt, verdictsIn } from "../state/transaction-records.js";
import type { StoreReader } from "../store/shard-store.js";
import { WRITTEN_KEYS } from "../tracking.js";
import type { Branch, Decide, Finish, Prepare } from "../transaction-types.js";
import { commandsThrough, type ReplicaLog } from "./log-window.js";
import {
  type Behind,
  type Findings,
  listedBytes,
  MAX_LISTED_BYTES,
  type SettleRequest,
  type Trace,
} from "./rescue-types.js";

const BOTH = ["then", "otherwise"] as const;

export function findTraces(view: StoreReader, log: ReplicaLog, request: SettleRequest): Findings {
  const { behind, doubtful, forgotten } = request;
  if (behind.length + doubtful.length + forgotten.length === 0)
    return { traces: [], unexplained: [] };
  return new TraceSearch(view, request).run(log);
}

class TraceSearch {
  readonly #view: StoreReader;
  readonly #request: SettleRequest;
  readonly #behind: ReadonlyMap<number, Behind>;
  readonly #forgotten: ReadonlySet<string>;
  /** The prepare commands found in the log, by the revision at which they ran (their ticket). */
  readonly #prepares = new Map<number, Prepare>();
  readonly #traces: Trace[] = [];
  readonly #unexplained = new Set<number>();
  #bytes = 0;

  constructor(view: StoreReader, request: SettleRequest) {
    this.#view = view;
    this.#request = request;
    this.#behind = new Map(request.behind.map((one) => [one.shard, one]));
    this.#forgotten = new Set(request.forgotten.map(({ shard, ticket }) => `${shard}/${ticket}`));
  }

  run(log: ReplicaLog): Findings {
    const { index, revisionOffset = 0 } = readShardHead(this.#view);
    const { commands, after } = commandsThrough(log, index);
    // The log of a shard that was split off begins at the split, but its dependencies may be older.
    const completeAfter = revisionOffset === 0 ? after : Math.max(after, 1) + revisionOffset;
    for (const one of this.#request.behind) {
      if (completeAfter > one.after) this.#unexplained.add(one.shard);
    }
    for (const { index: at, body } of commands.reverse()) {
      const revision = at + revisionOffset;
      if (body?.type === "prepare") this.#prepares.set(revision, body);
      else if (body?.type === "decide") this.#checkDecide(body, revision);
      else if (body?.type === "finish") this.#checkFinish(body, revision);
    }
    this.#describePrepared();
    return { traces: this.#traces, unexplained: [...this.#unexplained] };
  }

  #checkDecide(body: Decide, revision: number): void {
    const { id, keyspace, participants } = body;
    const lacking = participants
      .filter(
        ({ shard, ticket }) =>
          ticket > (this.#behind.get(shard)?.revision ?? Infinity) ||
          this.#forgotten.has(`${shard}/${ticket}`),
      )
      .map(({ shard }) => shard);
    if (lacking.length === 0) return;
    const outcome = this.#outcomeOf(body, revision);
    if (outcome === "unknown") this.#giveUp(lacking);
    else if (outcome !== undefined) {
      const trace = { id, keyspace, step: "decided", home: 0, ticket: 0, participants } as const;
      this.#add({ ...trace, ...keysOf(body, [outcome]) }, lacking);
    }
  }

  /** @returns undefined if this command did not commit the transaction */
  #outcomeOf(body: Decide, revision: number): Branch | "unknown" | undefined {
    const effect = effectAt(revision, (key) => this.#view.getSync(key));
    if (effect === "then" || effect === "otherwise") return effect;
    if (effect === "locked") return undefined;
    // A tracked commit records its effect, unless it only deletes keys that are absent.
    const isRecorded = body.tracking !== undefined && !BOTH.some((one) => onlyDeletes(body[one]));
    if (effect === undefined && isRecorded) return undefined;
    const verdict = verdictsIn(this.#view, body.participants).filter((one) => one !== "forgotten");
    if (verdict.length === 0) return "unknown";
    return BOTH.find((branch) => branch === verdict[0]);
  }

  #checkFinish({ parts, tracking }: Finish, revision: number): void {
    for (const [at, { ticket, verdict }] of parts.entries()) {
      const decidedAt = tracking?.[at]?.revision ?? 0;
      if (decidedAt === 0 || (verdict !== "then" && verdict !== "otherwise")) continue;
      const prepare = this.#prepares.get(ticket);
      const homes = this.#request.behind
        .filter((one) => one.revision < decidedAt && one.after < revision)
        .map(({ shard }) => shard);
      // Without the prepare, the home is unknown, so all candidates are unexplained.
      if (prepare === undefined) this.#giveUp(homes);
      else if (homes.includes(prepare.home)) {
        const { id, keyspace, home } = prepare;
        const trace = { id, keyspace, step: "finished", home, ticket, participants: [] } as const;
        this.#add({ ...trace, ...keysOf(prepare, [verdict]) }, [home]);
      }
    }
  }

  #describePrepared(): void {
    const doubtful = new Set(this.#request.doubtful);
    for (const part of readParts(this.#view)) {
      const { ticket, home, keyspace } = part;
      const writes = [...changesOf(part, true), ...changesOf(part, false)];
      if (!doubtful.has(ticket) || writes.length === 0) continue;
      const prepare = this.#prepares.get(ticket);
      const own = { keys: writes.map(({ storeKey }) => fromStoreKey(storeKey)), hasAllKeys: false };
      const id = Buffer.from(part.id, "latin1");
      const trace = { id, keyspace, step: "prepared", home, ticket, participants: [] } as const;
      this.#add({ ...trace, ...(prepare === undefined ? own : keysOf(prepare, BOTH)) }, [home]);
    }
  }

  /** @param others the shards to report as unexplained if the trace's keys cannot all be listed */
  #add(trace: Trace, others: readonly number[]): void {
    const bytes = this.#bytes + listedBytes(trace.keys);
    if (bytes > MAX_LISTED_BYTES || !trace.hasAllKeys) this.#giveUp(others);
    if (bytes > MAX_LISTED_BYTES) return;
    this.#bytes = bytes;
    this.#traces.push(trace);
  }

  #giveUp(shards: readonly number[]): void {
    for (const shard of shards) this.#unexplained.add(shard);
  }
}

function onlyDeletes(steps: Decide["then"]): boolean {
  return steps.some(({ type }) => type === "delete") && steps.every(({ type }) => type !== "put");
}

function keysOf(
  body: Prepare | Decide,
  branches: readonly Branch[],
): Pick<Trace, "keys" | "hasAllKeys"> {
  const listed = body.tracking?.keys;
  if (listed !== undefined && listed.length > 0) {
    const all = decode(WRITTEN_KEYS, listed);
    return { keys: branches.flatMap((branch) => all[branch]), hasAllKeys: true };
  }
  const writes = branches.flatMap((branch) => body[branch]).filter(({ type }) => type !== "get");
  return { keys: writes.map(({ key }) => key), hasAllKeys: false };
}
