/**
 * Decides when the scans of a client may read. They stand in one line for each keyspace and shard, so
 * those that wait for a quota or a failed shard leave slots for the others.
 */
import {
  type Admission,
  type Applicant,
  Lines,
  nameInKeyspace,
  type Ticket,
} from "@titan/kv-common";
import type { ScanRequest, ScanResponse } from "@titan/proto";
import { hashTagOfRange } from "@titan/ring";
import { type CallScope, listenTo, nothing } from "../model/call-scope.js";
import { type ClientError, notApplied } from "../model/errors.js";
import { tracedStream } from "../model/interceptors.js";
import { maxWaitingCalls } from "../model/options.js";
import type { CallOptions } from "../model/requests.js";
import { Attempts } from "./attempts.js";
import type { Caller } from "./caller.js";
import { READ } from "./retry-policies.js";
import { type ScanPlace, ScanRun } from "./scan-run.js";
import { ScanSlots } from "./scan-slots.js";

/** The lines that are in use divide this share of `maxConcurrentScans`. The rest is for a new line. */
const LINES_SHARE = 0.75;

export class Scanner {
  readonly #caller: Caller;
  readonly #lines: Lines;
  readonly #slots: ScanSlots;

  constructor(caller: Caller) {
    const { timeoutMs, maxConcurrentScans } = caller.options;
    const { clock } = caller.context;
    const most = Math.ceil(LINES_SHARE * maxConcurrentScans);
    const slots = { first: most, least: most, most };
    this.#caller = caller;
    this.#lines = new Lines({ clock, timeoutMs, slots, overdueMs: Number.POSITIVE_INFINITY });
    this.#slots = new ScanSlots(clock, maxConcurrentScans);
  }

  /**
   * Yields the pages of `request`, none of them empty.
   * @param onCounted receives the number of keys that a node has counted instead of sending them
   */
  async *pages(
    request: ScanRequest,
    options: CallOptions,
    onCounted: (keys: number) => void = nothing,
  ): AsyncGenerator<ScanResponse["entries"], void> {
    const caller = this.#caller;
    const shard = caller.slots.shardOf(request.range && hashTagOfRange(request.range));
    const scope = caller.openScope(options);
    const line = this.#lines.of(nameInKeyspace(request.keyspace, `${shard ?? ""}`));
    const place = new Place(caller, line, this.#slots, scope, options);
    let failure: unknown;
    try {
      if (place.ticket.state !== "running") await place.waitToStart();
      yield* tracedStream(caller.options.interceptors, "scan", request, (traced) =>
        new ScanRun(caller, scope, traced, place).pages(onCounted),
      );
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      line.leave(place.ticket, failure);
      scope.finish();
    }
  }
}

/** One scan's place in its line. Its default deadline stands still while it waits for other scans. */
class Place implements Applicant, ScanPlace {
  waitsFor: Applicant["waitsFor"] = "line";
  onSlot: () => void = nothing;
  onStall: () => void = nothing;
  readonly ownTimeoutMs: number | undefined;
  readonly ticket: Ticket;
  readonly #caller: Caller;
  readonly #line: Admission;
  readonly #scope: CallScope;

  constructor(
    caller: Caller,
    line: Admission,
    readonly slots: ScanSlots,
    scope: CallScope,
    { timeoutMs }: CallOptions,
  ) {
    this.#caller = caller;
    this.#line = line;
    this.#scope = scope;
    this.ownTimeoutMs = timeoutMs;
    this.ticket = line.enter(this, scope.clock.monotonicMs());
  }

  async waitToStart(): Promise<void> {
    const { options } = this.#caller;
    if (this.#line.group.calls > options.maxConcurrentScans + maxWaitingCalls(options))
      throw this.#refusal();
    let cancel = nothing;
    const refused = new Promise<never>((_, reject) => {
      const { maxWaitMs } = options;
      if (this.ownTimeoutMs === undefined) this.onStall = () => reject(this.#refusal());
      if (maxWaitMs === undefined) return;
      const detail = `, and this one has waited ${maxWaitMs} ms (maxWaitMs)`;
      cancel = this.#scope.clock.schedule(maxWaitMs, () => reject(this.#refusal(detail)));
    });
    await Promise.race([this.#waitForLine(), refused]).finally(cancel);
  }

  beforePage(): Promise<void> | undefined {
    this.waitsFor = "line";
    return this.#line.resume(this.ticket) ? undefined : this.#waitForLine();
  }

  afterPage(isLast: boolean): void {
    this.waitsFor = "callback";
    if (isLast) this.#line.leave(this.ticket);
    else this.#line.noteProgress(this.#scope.clock.monotonicMs());
  }

  waitForSlot(): Promise<void> {
    return this.#wait(this.slots.wait(this.#scope));
  }

  #waitForLine(): Promise<void> {
    const admitted = new Promise<void>((resolve, reject) => {
      this.onSlot = resolve;
      listenTo(this.#scope, reject);
    });
    return this.#wait(admitted);
  }

  /** @param granted rejects only when the scope ends */
  #wait(granted: Promise<void>): Promise<void> {
    const scope = this.#scope;
    if (this.ownTimeoutMs === undefined) scope.disarm();
    else scope.arm();
    return granted.catch(() => {
      if (scope.end?.kind === "timeout") throw this.#refusal();
      throw new Attempts(this.#caller.context, scope, READ).ended("queued");
    });
  }

  #refusal(detail = ""): ClientError {
    const limit = this.#caller.options.maxConcurrentScans;
    const message = `the program has too many calls in flight: at most ${limit} scans can be open (maxConcurrentScans)${detail}`;
    return notApplied("CLIENT_OVERLOADED", message, { cause: this.#line.failure });
  }
}
