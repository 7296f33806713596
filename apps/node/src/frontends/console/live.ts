/**
 * The event stream of a console page. Nothing is queued: a slow browser gets a count of missed
 * changes.
 */

import { ChangeKind } from "@titan/proto";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { endOf, type Timers, waitFor } from "../../model/waiting.js";
import type { ApiError, KeyChange, LiveEvent, Overview } from "./api.js";
import { type ClusterView, COLLECT_MS } from "./cluster-view.js";
import { type Gateway, toBase64 } from "./gateway.js";

const FLUSH_MS = 250;
const MAX_CHANGES = 200;
const MAX_WATCHES = 16;

interface LiveDeps {
  readonly view: ClusterView;
  readonly clock: Timers;
  readonly describe: (error: unknown) => ApiError;
}

interface Watched {
  readonly keyspace: string;
  readonly prefix: Uint8Array;
}

export async function overviewFor(gateway: Gateway, view: ClusterView): Promise<Overview> {
  // This call has the access rule of GetStatus, and is answered from memory.
  await gateway.call("getClusterMap", {});
  await view.start();
  return view.overview(gateway.isAdmin);
}

/** Each overview checks the credentials again, and throws once they are no longer valid. */
export async function* liveEvents(
  watched: Watched | undefined,
  gateway: Gateway,
  { view, clock, describe }: LiveDeps,
): AsyncGenerator<LiveEvent, void, undefined> {
  let sentMs = -Infinity;
  let feed: LiveChanges | undefined;
  while (!gateway.signal.aborted) {
    if (view.collectedMs > sentMs || clock.monotonicMs() - sentMs > 2 * COLLECT_MS) {
      const overview = await overviewFor(gateway, view);
      sentMs = clock.monotonicMs();
      yield { type: "overview", overview };
    }
    feed ??= watched && new LiveChanges(watched, gateway, describe);
    yield* feed?.take() ?? [];
    await waitFor(clock, FLUSH_MS, gateway.signal);
  }
}

class LiveChanges {
  readonly #notices: LiveEvent[] = [];
  readonly #changes: KeyChange[] = [];
  #omitted = 0;

  constructor(watched: Watched, gateway: Gateway, describe: LiveDeps["describe"]) {
    const end = endOf(gateway.signal);
    this.#follow(watched, gateway, end.signal).catch((error: unknown) => {
      if (!end.signal.aborted) this.#notices.push({ type: "watch-error", error: describe(error) });
      end.abort();
    });
  }

  take(): LiveEvent[] {
    const events = this.#notices.splice(0);
    if (this.#changes.length === 0) return events;
    events.push({ type: "changes", changes: this.#changes.splice(0), omitted: this.#omitted });
    this.#omitted = 0;
    return events;
  }

  async #follow(
    { keyspace, prefix }: Watched,
    gateway: Gateway,
    signal: AbortSignal,
  ): Promise<void> {
    const starting = new Set(gateway.narrow(keyspace, prefix));
    if (starting.size > MAX_WATCHES) {
      throw invalidField("prefix", `covers more than ${MAX_WATCHES} grants: watch a longer one`);
    }
    const watches = [...starting].map(async (part) => {
      const request = { keyspace, range: { prefix: part }, keysOnly: true };
      for await (const { changes, compacted } of gateway.stream("watch", request, signal)) {
        if (compacted !== undefined) break;
        if (starting.delete(part) && starting.size === 0) this.#notices.push({ type: "watching" });
        for (const { kind, entry } of changes) {
          if (entry === undefined || this.#changes.length >= MAX_CHANGES) this.#omitted += 1;
          else
            this.#changes.push({
              kind: kindOf(kind),
              key: toBase64(entry.key),
              revision: entry.revision,
            });
        }
      }
      throw new KvError({ code: "WATCH_LAGGED", message: "changes were missed: reload the list" });
    });
    await Promise.all(watches);
  }
}

function kindOf(kind: ChangeKind): KeyChange["kind"] {
  if (kind === ChangeKind.PUT) return "put";
  return kind === ChangeKind.EXPIRE ? "expire" : "delete";
}
