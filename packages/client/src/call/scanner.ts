/**
 * Admission control for a client's scans. A scan needs a *slot*, one unit of `maxConcurrentScans`, to
 * read a page. Scans wait for it in a *line*, a queue of which there is one per keyspace and shard.
 * Each line may use only part of the slots, so scans that are stuck on a quota or a failed shard do not
 * block the others.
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
import { type CallScope, listenTo, nothing, ScopeEnd } from "../model/call-scope.js";
import { type ClientError, notApplied } from "../model/errors.js";
import { tracedStream } from "../model/interceptors.js";
import { maxWaitingCalls } from "../model/options.js";
import type { CallOptions } from "../model/requests.js";
import { Attempts } from "./attempts.js";
import type { Caller } from "./caller.js";
import { READ } from "./retry-policies.js";
import { type ScanPlace, ScanRun } from "./scan-run.js";
import { ScanSlots } from "./scan-slots.js";

/** The lines that are in use divide this share of `maxConcurrentScans`. The rest is for new lines. */
const LINES_SHARE = 0.75;
/** A new line may get stuck as well, so it takes only this share of the slots that the others leave. */
const REST_SHARE = 0.25;

export class Scanner {
  readonly #caller: Caller;
  readonly #lines: Lines;
  readonly #slots: ScanSlots;

  constructor(caller: Caller) {
    const { timeoutMs, maxConcurrentScans, maxWaitMs } = caller.options;
    const { clock } = caller.context;
    const most = Math.ceil(LINES_SHARE * maxConcurrentScans);
    const slots = { first: most, least: most, most };
    const slotsBeside = (used: number): number =>
      Math.max(1, most - used, Math.ceil(REST_SHARE * (maxConcurrentScans - used)));
    this.#caller = caller;
    this.#lines = new Lines({
      clock,
      timeoutMs,
      slots,
      slotsBeside,
      overdueMs: Number.POSITIVE_INFINITY,
    });
    this.#slots = new ScanSlots(clock, maxConcurrentScans, maxWaitMs);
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

/**
 * One scan's place in its line. The default timeout is suspended while the scan waits for other
 * scans.
 */
class Place implements Applicant, ScanPlace {
  waitsFor: Applicant["waitsFor"] = "line";
  onSlot: () => void = nothing;
  onStall: () => void = nothing;
  readonly ownTimeoutMs: number | undefined;
  readonly ticket: Ticket;
  readonly #caller: Caller;
  readonly #line: Admission;
  readonly #scope: CallScope;
  /** For how long it has waited for other scans since its last page. */
  #waitedMs = 0;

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
    if (this.ownTimeoutMs === undefined) this.onStall = () => this.#giveUp();
    await this.#waitForLine();
  }

  beforePage(): Promise<void> | undefined {
    this.waitsFor = "line";
    return this.#line.resume(this.ticket) ? undefined : this.#waitForLine();
  }

  afterPage(isLast: boolean): void {
    this.waitsFor = "callback";
    this.#waitedMs = 0;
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

  /** Ends the current wait, as the end of the scope would. */
  #giveUp(): void {
    this.#scope.onEnd?.(new ScopeEnd("timeout"));
  }

  /** @param granted rejects only when the scope ends or the scan gives up */
  async #wait(granted: Promise<void>): Promise<void> {
    const scope = this.#scope;
    if (this.ownTimeoutMs === undefined) scope.disarm();
    else scope.arm();
    const { maxWaitMs } = this.#caller.options;
    const sinceMs = scope.clock.monotonicMs();
    let detail = "";
    let cancel = nothing;
    if (maxWaitMs !== undefined) {
      cancel = scope.clock.schedule(Math.max(0, Math.ceil(maxWaitMs - this.#waitedMs)), () => {
        detail = `, and this one has waited ${maxWaitMs} ms (maxWaitMs)`;
        this.#giveUp();
      });
    }
    try {
      await granted;
    } catch {
      if (scope.end === undefined || scope.end.kind === "timeout") throw this.#refusal(detail);
      throw new Attempts(this.#caller.context, scope, READ).ended("queued");
    } finally {
      cancel();
      this.#waitedMs += scope.clock.monotonicMs() - sinceMs;
    }
  }

  #refusal(detail = ""): ClientError {
    const limit = this.#caller.options.maxConcurrentScans;
    const message = `the program has too many calls in flight: at most ${limit} scans can be open (maxConcurrentScans)${detail}`;
    return notApplied("CLIENT_OVERLOADED", message, { cause: this.#line.failure });
  }
}
