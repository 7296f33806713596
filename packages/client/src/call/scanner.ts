/**
 * Reads the pages of a scan, and resumes at the last page's cursor when its stream breaks. The
 * first page comes through the pipeline, so a short scan opens no stream.
 *
 * Only a page without a cursor, or the limit, ends a scan. A stream that ends with status OK proves
 * nothing, since a proxy may have cut it short. The deadline counts the wait for each page.
 */
import { Admission, type Ticket } from "@titan/kv-common";
import { Consistency, type ScanRequest, type ScanResponse } from "@titan/proto";
import { type CallScope, listenTo, nothing, ScopeEnd, takesScopes } from "../model/call-scope.js";
import { notApplied } from "../model/errors.js";
import { tracedStream } from "../model/interceptors.js";
import { maxWaitingCalls } from "../model/options.js";
import type { CallOptions } from "../model/requests.js";
import type { Route } from "../routing/endpoint-pool.js";
import { connectionLost } from "../transport/failure-mapping.js";
import { Attempts } from "./attempts.js";
import type { Caller } from "./caller.js";
import { READ } from "./retry-policies.js";

const LATE = "timed out waiting for the next page";
/** How long a server may take to end a stream after its last page. */
const END_MS = 1_000;
/** A server gets this much more time than the client has, so that a timeout is the client's. */
const GRACE_MS = 250;

interface OpenStream {
  readonly route: Route;
  readonly cancel: () => void;
  /** Whether the stream was cancelled because its server was silent. */
  wasSilent: boolean;
  readonly pages: AsyncIterator<ScanResponse>;
  /** The cursor at which the stream began, which shows whether it has made progress. */
  readonly cursor: Uint8Array;
}

/** Runs at most `maxConcurrentScans` scans at a time. The others wait for as long as those advance. */
export class Scanner {
  readonly #caller: Caller;
  readonly #admission: Admission;

  constructor(caller: Caller) {
    const { timeoutMs, maxConcurrentScans: most } = caller.options;
    const { clock } = caller.context;
    this.#caller = caller;
    this.#admission = new Admission({
      clock,
      timeoutMs,
      slots: { first: most, least: most, most },
    });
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
    const admission = this.#admission;
    const { clock } = caller.context;
    const scope = caller.openScope(options);
    const applicant = { isIdle: false, onSlot: nothing, onStall: nothing };
    const ticket = admission.enter(applicant, clock.monotonicMs());
    // The reader of a last page needs no slot, and may itself wait for a scan.
    const onPage = (isLast: boolean): void =>
      isLast ? admission.leave(ticket) : admission.noteProgress(clock.monotonicMs());
    let failure: unknown;
    try {
      if (ticket.state === "queued") await this.#wait(ticket, scope, options);
      yield* tracedStream(caller.options.interceptors, "scan", request, (traced) =>
        new ScanRun(caller, scope, traced).pages(onPage, onCounted),
      );
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      admission.leave(ticket, failure);
      scope.finish();
    }
  }

  #wait({ applicant }: Ticket, scope: CallScope, { timeoutMs }: CallOptions): Promise<void> {
    const { context, options } = this.#caller;
    return new Promise((resolve, reject) => {
      const refuse = (): void => {
        const message = `the program has too many calls in flight: ${options.maxConcurrentScans} scans are already open (maxConcurrentScans)`;
        reject(notApplied("CLIENT_OVERLOADED", message, { cause: this.#admission.failure }));
      };
      const onEnd = (): void =>
        scope.end?.kind === "timeout"
          ? refuse()
          : reject(new Attempts(context, scope, READ).ended("queued"));
      if (this.#admission.waiting > maxWaitingCalls(options)) return refuse();
      if (scope.end !== undefined) return onEnd();
      listenTo(scope, onEnd);
      applicant.onSlot = resolve;
      if (timeoutMs !== undefined) return;
      applicant.onStall = refuse;
      scope.disarm();
    });
  }
}

/** One scan, over as many streams as it takes. */
class ScanRun {
  readonly #caller: Caller;
  readonly #scope: CallScope;
  readonly #request: ScanRequest;
  readonly #attempts: Attempts;
  #stream: OpenStream | undefined;
  /** Whether the next try may go through the pipeline. */
  #mayPipeline: boolean;
  /** The try that is in the pipeline. */
  #pipelined: { wasSilent: boolean } | undefined;
  #isListening = false;
  #cursor: Uint8Array;
  /** Entries still wanted; `Infinity` without a limit. */
  #wanted: number;

  constructor(caller: Caller, scope: CallScope, request: ScanRequest) {
    this.#caller = caller;
    this.#scope = scope;
    this.#request = request;
    scope.onSlow = () => this.#leaveSilent();
    // Small pages are asked for by readers that expect several.
    this.#mayPipeline =
      request.pageSize === 0 || (request.limit > 0 && request.limit <= request.pageSize);
    // A stale scan stays with the usual node, whose state does not go back.
    const isStale = request.read?.consistency === Consistency.STALE;
    const prefers = isStale ? undefined : caller.context.routes.nextForScan();
    this.#attempts = new Attempts(caller.context, scope, READ, { prefers });
    this.#cursor = request.cursor;
    this.#wanted = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  }

  async *pages(
    onPage: (isLast: boolean) => void,
    onCounted: (keys: number) => void,
  ): AsyncGenerator<ScanResponse["entries"], void> {
    try {
      for (;;) {
        // A silent server is left after half of the time, so that another has the other half.
        this.#scope.arm(this.#scope.timeoutMs / 2);
        const page = await this.#next();
        this.#scope.disarm();
        const isWhole = page.entries.length <= this.#wanted;
        const entries = isWhole ? page.entries : page.entries.slice(0, this.#wanted);
        const counted = Math.min(page.count ?? 0, this.#wanted - entries.length);
        this.#wanted -= entries.length + counted;
        onCounted(counted);
        const isLast = this.#wanted === 0 || page.cursor.length === 0;
        if (isLast) this.#readToEnd();
        onPage(isLast);
        if (entries.length > 0) yield entries;
        if (isLast) return;
      }
    } finally {
      this.#stream?.cancel();
    }
  }

  #leaveSilent(): void {
    const waiting = this.#stream ?? this.#pipelined;
    if (waiting === undefined || !this.#attempts.leaveSilent()) return;
    waiting.wasSilent = true;
    if (this.#stream !== undefined) this.#stream.cancel();
    // This makes the pipeline give the call up, while the scope goes on.
    else this.#scope.onEnd?.(new ScopeEnd("timeout"));
  }

  /** Lets the server end the stream, since servers drop connections with many cancellations. */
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
    if (!takesScopes(connection) || !connection.pipelinesScans) return "needs-stream";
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
      // While the reader is busy, nothing else would cancel the stream.
      this.#scope.signal.addEventListener("abort", () => this.#stream?.cancel(), { once: true });
      this.#isListening = true;
    }
    const limit = this.#wanted === Number.POSITIVE_INFINITY ? 0 : this.#wanted;
    const request = { ...this.#request, cursor: this.#cursor, limit };
    const end = new AbortController();
    const pages = route.connection.scan(request, end.signal)[Symbol.asyncIterator]();
    const cancel = (): void => {
      end.abort();
      pages.return?.().catch(nothing);
    };
    this.#stream = { route, pages, cancel, wasSilent: false, cursor: this.#cursor };
    return this.#stream;
  }

  /** A stream that ends without moving the cursor would be opened again for ever. */
  #assertProgress({ cursor, route }: OpenStream): void {
    if (Buffer.compare(this.#cursor, cursor) !== 0) return;
    const endpoint = route.link.endpoint.address;
    throw notApplied("CLIENT_PROTOCOL", "the server ended the scan without a final page", {
      endpoint,
    });
  }
}
