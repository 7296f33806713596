/**
 * What a worker does for the key of a job (see `keyed-jobs.ts`). Each move of the job also moves its
 * pointer and label, on condition that the pointer to the key's started job is as it was read.
 * That condition keeps two jobs of a key from running at once, and a cancelled job from its retry.
 *
 * A successor that is due too early is *blocked*: it is postponed until after the started job's due
 * time, and made due again when that job ends. It stays among the jobs meanwhile, so it runs in the
 * end even if nobody wakes it.
 */
import { readLabels } from "./labels.js";
import type { Links, Move } from "./moves.js";
import type { QueueContext } from "./queue-context.js";
import { hasStarted, isBlocked, type Pointer, toBytes, toText } from "./queue-keys.js";

/** How long after the due time of the started job a blocked successor is looked at again. */
const BLOCKED_MARGIN_MS = 1_000;
/** A move is tried again only after a pointer has changed, which is rare during one move. */
const MAX_TRIES = 4;

/** The stored pointers of a key. */
type Pointers = readonly [unstarted: Uint8Array | undefined, started: Uint8Array | undefined];

/** @returns the hold of each job that has a label, by the job's stored key */
export async function readHolds(
  context: QueueContext,
  jobKeys: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, KeyHold>> {
  const { store, keys } = context;
  const holds = new Map<string, KeyHold>();
  const separately = { signal, consistent: false };
  const labels = await readLabels(keys, jobKeys, (wanted) => store.getMany(wanted, separately));
  if (labels.size === 0) return holds;
  const wanted = [...labels.values()].flatMap((key) => pointerKeys(context, key));
  const pointers = await store.getMany(wanted, separately);
  for (const [at, [jobKey, key]] of [...labels].entries()) {
    holds.set(jobKey, new KeyHold(context, key, [pointers[2 * at], pointers[2 * at + 1]]));
  }
  return holds;
}

export class KeyHold {
  readonly #context: QueueContext;
  readonly #key: string;
  #pointers: Pointers;
  #mayHaveEnded = false;

  constructor(context: QueueContext, key: string, pointers: Pointers) {
    this.#context = context;
    this.#key = key;
    this.#pointers = pointers;
  }

  /**
   * Makes a move, or what the key calls for in its place: a successor is blocked, and a cancelled
   * job is deleted.
   * @param isRenewal whether the move continues a running attempt, which no cancellation prevents
   * @returns whether the job is where `move` says
   */
  async apply(move: Move, isRenewal: boolean): Promise<boolean> {
    const { store } = this.#context;
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const result = await this.#try(move, isRenewal);
      if (result !== "refused") return result === "moved";
      const [unstarted, started] = await store.getMany(pointerKeys(this.#context, this.#key), {
        consistent: false,
      });
      const isSame = String(started) === String(this.#pointers[1]);
      this.#pointers = [unstarted, started];
      if (isSame) break;
    }
    return false;
  }

  /** Makes a blocked successor due, if this job has ended. */
  async wakeSuccessor(): Promise<void> {
    if (!this.#mayHaveEnded) return;
    const { store, keys, mover } = this.#context;
    const stored = await store.get(keys.pointerKey(this.#key));
    const from = stored && keys.parsePointer(stored).jobKey;
    if (from === undefined || !isBlocked(from)) return;
    const id = keys.parseJob(from)?.id;
    const value = await store.get(from);
    if (id === undefined || value === undefined) return;
    const key = keys.newJobKey(id, 0, 0);
    const links = { if: [], then: this.#relink(from, { jobKey: key, isCancelled: false }) };
    await mover.apply({ from, to: [{ key, value }], links, isInDoubt: false });
  }

  async #try(move: Move, isRenewal: boolean): Promise<"moved" | "diverted" | "refused"> {
    const { keys, mover } = this.#context;
    const from = toText(move.from);
    const [unstarted, started] = this.#pointers.map((one) => one && keys.parsePointer(one));
    const own = hasStarted(from) ? started : unstarted;
    if (own?.jobKey !== from) {
      const links: Links = { if: [], then: [{ type: "delete", key: keys.labelOf(from) }] };
      return (await mover.apply({ ...move, links })) ? "moved" : "refused";
    }

    let { to } = move;
    if (own.isCancelled && !isRenewal && to.length > 0) to = [];
    else if (started !== undefined && started !== own) to = await this.#behind(started, move);
    const jobKey = to[0]?.key;
    const next = jobKey?.startsWith(keys.jobPrefix) ? { ...own, jobKey } : undefined;
    this.#mayHaveEnded ||= next === undefined;

    const key = keys.startedPointerKey(this.#key);
    const [, value] = this.#pointers;
    const unchanged = value === undefined ? { key, exists: false } : { key, value };
    const then = [...this.#relink(from, next), ...this.#relinkLetter(from, jobKey)];
    const links = { if: [unchanged], then };
    if (!(await mover.apply({ ...move, to, links }))) return "refused";
    if (to !== move.to) return "diverted";
    this.#pointers = [undefined, next && keys.pointerTo(next)];
    return "moved";
  }

  /** @returns where the claim of a successor leads: to a later time, if the started job exists */
  async #behind(started: Pointer, claim: Move): Promise<Move["to"]> {
    const { store, keys, clock } = this.#context;
    const [earlier, job] = [started.jobKey, claim.from].map((key) => keys.parseJob(key));
    if (!earlier || !job || !(await store.has(started.jobKey))) return claim.to;
    const dueMs = Math.max(earlier.timeMs, Math.floor(clock.wallMs())) + BLOCKED_MARGIN_MS;
    return claim.to.map(({ value }) => ({ key: keys.blockedJobKey(job.id, dueMs), value }));
  }

  /** The writes that make the label and the pointer follow a job, or end with it. */
  #relink(from: string, next: Pointer | undefined): Links["then"] {
    const { keys } = this.#context;
    const pointerKey = keys.pointerKeyOf(from, this.#key);
    const nextPointerKey = next && keys.pointerKeyOf(next.jobKey, this.#key);
    const left = [keys.labelOf(from), ...(pointerKey === nextPointerKey ? [] : [pointerKey])];
    const deletions = left.map((key) => ({ type: "delete" as const, key }));
    if (next === undefined || nextPointerKey === undefined) return deletions;
    return [
      ...deletions,
      { type: "put", key: keys.labelOf(next.jobKey), value: toBytes(this.#key) },
      { type: "put", key: nextPointerKey, value: keys.pointerTo(next) },
    ];
  }

  /** A dead letter is the last job of its key until a worker takes another (see `dead-letter-keys.ts`). */
  #relinkLetter(from: string, to: string | undefined): Links["then"] {
    const { keys } = this.#context;
    const pointerKey = keys.deadPointerKey(this.#key);
    const id = to?.startsWith(keys.deadPrefix) ? keys.parseDead(to)?.id : undefined;
    if (id === undefined) return hasStarted(from) ? [] : [{ type: "delete", key: pointerKey }];
    return [
      { type: "put", key: keys.deadLabelOf(id), value: toBytes(this.#key) },
      { type: "put", key: pointerKey, value: toBytes(id) },
    ];
  }
}

function pointerKeys({ keys }: QueueContext, key: string): string[] {
  return [keys.pointerKey(key), keys.startedPointerKey(key)];
}
