/**
 * Reads the pages of a scan, and resumes at the last page's cursor when its stream breaks. The
 * first page comes through the pipeline, so a short scan opens no stream.
 *
 * Only a page without a cursor, or the limit, ends a scan. A stream that ends with status OK proves
 * nothing, since a proxy may have cut it short. The deadline counts the wait for each page.
 *
 * The *pipeline* is the shared stream that multiplexes a connection's unary calls. A *slot* is one unit
 * of `maxConcurrentScans`, which a scan holds while it has a request or a stream open.
 */
import { Consistency, type ScanRequest, type ScanResponse } from "@titan/proto";
import { type CallScope, nothing, ScopeEnd, takesScopes } from "../model/call-scope.js";
import { notApplied } from "../model/errors.js";
import type { Route } from "../routing/endpoint-pool.js";
import { connectionLost } from "../transport/failure-mapping.js";
import { Attempts } from "./attempts.js";
import type { Caller } from "./caller.js";
import { READ } from "./retry-policies.js";
import { staleReadOf } from "./route-choice.js";
import type { ScanSlots, SlotHolder } from "./scan-slots.js";

const LATE = "timed out waiting for the next page";
/** How long a server may take to end a stream after its last page. */
const END_MS = 1_000;
/** The server's deadline is this much later than the client's, so that the client times out first. */
const GRACE_MS = 250;
/** The assumed number of entries in a page, until a scan has seen one. */
const FIRST_PAGE_ENTRIES = 100;

interface OpenStream {
  readonly route: Route;
  readonly cancel: () => void;
  /** Whether the stream was cancelled because its server was silent. */
  wasSilent: boolean;
  readonly pages: AsyncIterator<ScanResponse>;
  /** The cursor at which the stream began, which shows whether it has made progress. */
  readonly cursor: Uint8Array;
  /** The number of entries after which the server ends it; `Infinity` without a limit. */
  left: number;
}

/** A scan's place in the queue in which it waits for other scans. */
export interface ScanPlace {
  readonly slots: ScanSlots;
  /** @returns a promise if the scan has to wait before it reads its next page */
  beforePage(): Promise<void> | undefined;
  afterPage(isLast: boolean): void;
  /** Resolves when the scan has one of `slots`. */
  waitForSlot(): Promise<void>;
}

/** One scan, over as many streams as it takes. */
export class ScanRun implements SlotHolder {
  readonly #caller: Caller;
  readonly #scope: CallScope;
  readonly #request: ScanRequest;
  readonly #attempts: Attempts;
  readonly #place: ScanPlace;
  #hasSlot = false;
  /** The most entries that one of its pages has had. */
  #pageEntries = 0;
  #stream: OpenStream | undefined;
  /** Whether the next try may go through the pipeline. */
  #mayPipeline: boolean;
  /** The try that is in flight in the pipeline, if any. */
  #pipelined: { wasSilent: boolean } | undefined;
  #isListening = false;
  #cursor: Uint8Array;
  /** Entries still wanted; `Infinity` without a limit. */
  #wanted: number;

  constructor(caller: Caller, scope: CallScope, request: ScanRequest, place: ScanPlace) {
    this.#place = place;
    this.#caller = caller;
    this.#scope = scope;
    this.#request = request;
    scope.onSlow = () => this.#leaveSilent();
    scope.slot = { pause: () => this.giveUpSlot(), acquire: () => this.#regainSlot() };
    // A caller that sets a page size probably reads several pages, so its scan opens a stream at once.
    this.#mayPipeline =
      request.pageSize === 0 || (request.limit > 0 && request.limit <= request.pageSize);
    // A stale scan stays on the preferred node, since another node could show an older state.
    const isStale = request.read?.consistency === Consistency.STALE;
    const prefers = isStale ? undefined : caller.context.routes.nextForScan();
    this.#attempts = new Attempts(caller.context, scope, READ, {
      prefers,
      stale: staleReadOf(request),
    });
    this.#cursor = request.cursor;
    this.#wanted = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  }

  async *pages(onCounted: (keys: number) => void): AsyncGenerator<ScanResponse["entries"], void> {
    const place = this.#place;
    try {
      for (;;) {
        const admitted = place.beforePage();
        if (admitted !== undefined) await admitted;
        if (this.#hasSlot) place.slots.noteBusy(this);
        else if (!place.slots.tryAcquire()) await place.waitForSlot();
        this.#hasSlot = true;
        // Give up on a silent server after half of the timeout, so that the other half remains for
        // another server.
        this.#scope.arm(this.#scope.timeoutMs / 2);
        const page = await this.#next();
        this.#scope.disarm();
        const isWhole = page.entries.length <= this.#wanted;
        const entries = isWhole ? page.entries : page.entries.slice(0, this.#wanted);
        const counted = Math.min(page.count ?? 0, this.#wanted - entries.length);
        this.#wanted -= entries.length + counted;
        onCounted(counted);
        const isLast = this.#wanted === 0 || page.cursor.length === 0;
        this.#afterPage(entries.length, isLast);
        if (entries.length > 0) yield entries;
        if (isLast) return;
      }
    } finally {
      this.giveUpSlot();
    }
  }

  giveUpSlot(): void {
    this.#stream?.cancel();
    this.#stream = undefined;
    if (this.#hasSlot) this.#place.slots.release(this);
    this.#hasSlot = false;
  }

  /** After a pause for a quota, the page's deadline keeps running. */
  async #regainSlot(): Promise<void> {
    const { slots } = this.#place;
    if (!slots.tryAcquire()) await slots.wait(this.#scope);
    this.#hasSlot = true;
  }

  #afterPage(entries: number, isLast: boolean): void {
    this.#pageEntries = Math.max(this.#pageEntries, entries);
    if (this.#stream !== undefined) this.#stream.left -= entries;
    if (isLast || this.#stream?.left === 0) this.#readToEnd();
    if (this.#stream === undefined) this.giveUpSlot();
    else if (entries > 0) this.#place.slots.noteIdle(this);
    this.#place.afterPage(isLast);
  }

  #leaveSilent(): void {
    const waiting = this.#stream ?? this.#pipelined;
    if (waiting === undefined || !this.#attempts.leaveSilent()) return;
    waiting.wasSilent = true;
    if (this.#stream !== undefined) this.#stream.cancel();
    // This makes the pipeline give the call up, while the scope continues.
    else this.#scope.onEnd?.(new ScopeEnd("timeout"));
  }

  /**
   * Reads the stream to its end instead of cancelling it, since servers drop connections with many
   * cancellations.
   */
  #readToEnd(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    if (stream === undefined) return;
    const cancelTimer = this.#caller.context.clock.schedule(END_MS, stream.cancel);
    stream.pages
      .next()
      .then(({ done }) => {
        if (done !== true) stream.cancel();
      })
      .catch(nothing)
      .finally(cancelTimer);
  }

  /** Fetches the next page, opening new streams as needed. */
  async #next(): Promise<ScanResponse> {
    for (;;) {
      if (this.#scope.end !== undefined) throw this.#attempts.ended("pausing");
      let stream = this.#stream;
      if (stream === undefined) {
        const route = await this.#attempts.route();
        const page = this.#mayPipeline ? await this.#fromPipeline(route) : "needs-stream";
        if (page === "failed") continue;
        if (page !== "needs-stream") return page;
        stream = this.#begin(route);
      }
      this.#attempts.awaits(stream.route);
      let result: IteratorResult<ScanResponse>;
      try {
        result = await this.#scope.race(stream.pages.next());
      } catch (error) {
        stream.cancel();
        this.#stream = undefined;
        await this.#attempts.recover(stream.wasSilent ? connectionLost(LATE) : error, stream.route);
        continue;
      }
      this.#attempts.succeeded(stream.route);
      if (result.done !== true) {
        this.#attempts.restart();
        this.#mayPipeline = false;
        this.#cursor = result.value.cursor;
        return result.value;
      }
      this.#stream = undefined;
      this.#assertProgress(stream);
    }
  }

  async #fromPipeline(route: Route): Promise<ScanResponse | "failed" | "needs-stream"> {
    const { connection } = route;
    const scope = this.#scope;
    if (!takesScopes(connection)) return "needs-stream";
    const pipelined = { wasSilent: false };
    this.#pipelined = pipelined;
    let page: ScanResponse | undefined;
    try {
      page = await connection.scanPage(this.#request, scope, scope.remainingMs() + GRACE_MS);
    } catch (error) {
      this.#pipelined = undefined;
      await this.#attempts.recover(pipelined.wasSilent ? connectionLost(LATE) : error, route);
      return "failed";
    }
    this.#pipelined = undefined;
    this.#mayPipeline = false;
    if (page === undefined) return "needs-stream";
    this.#attempts.succeeded(route);
    this.#attempts.restart();
    this.#cursor = page.cursor;
    return page;
  }

  #begin(route: Route): OpenStream {
    if (!this.#isListening) {
      // Cancel the stream on abort. While the program is processing a page, nothing else would.
      this.#scope.signal.addEventListener("abort", () => this.#stream?.cancel(), { once: true });
      this.#isListening = true;
    }
    // While slots are scarce, request only about one page, so that the stream ends before another
    // scan takes its slot.
    const isShort = this.#place.slots.areScarce && this.#request.countOnly !== true;
    const pageEntries = this.#pageEntries || FIRST_PAGE_ENTRIES;
    const left = isShort ? Math.min(this.#wanted, pageEntries) : this.#wanted;
    const limit = left === Number.POSITIVE_INFINITY ? 0 : left;
    const request = { ...this.#request, cursor: this.#cursor, limit };
    const end = new AbortController();
    const pages = route.connection.scan(request, end.signal)[Symbol.asyncIterator]();
    const cancel = (): void => {
      end.abort();
      pages.return?.().catch(nothing);
    };
    this.#stream = { route, pages, cancel, wasSilent: false, cursor: this.#cursor, left };
    return this.#stream;
  }

  /**
   * Throws if the stream ended without advancing the cursor, since it would otherwise be reopened
   * forever.
   */
  #assertProgress({ cursor, route }: OpenStream): void {
    if (Buffer.compare(this.#cursor, cursor) !== 0) return;
    const endpoint = route.link.endpoint.address;
    throw notApplied("CLIENT_PROTOCOL", "the server ended the scan without a final page", {
      endpoint,
    });
  }
}
