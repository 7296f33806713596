/** `GET /v1/watch`: changes as server-sent events, each with an ID to resume from. */

import { once } from "node:events";
import { keyAfter } from "@titan/kv-common";
import { type Change, ChangeKind, type KeyRange, type WatchResponse } from "@titan/proto";
import { z } from "zod";
import type { StatusName } from "../../calls/rpc/rpc-error.js";
import { errorBodyOf, HttpError, type HttpFailure } from "../../http-server/http-failure.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { keyOfUrl, NO_BYTES } from "./byte-fields.js";
import { type EntryForm, toEntry } from "./entries.js";
import { EventPosition } from "./event-position.js";
import type { Exchange } from "./exchange.js";
import { BASE64, duration, flag, KEYSPACE, RANGE, text, toRange } from "./parameters.js";
import { answerIfNotModified } from "./preconditions.js";
import { type QueryOf, route } from "./route.js";

const QUERY = {
  ...KEYSPACE,
  key: text("Watch only this key."),
  ...RANGE,
  from: text("Resume after the event with this id. Last-Event-ID takes precedence."),
  keysOnly: flag("Leave the values out."),
  progressInterval: duration("The longest time between two progress events. Default: 10s."),
  ...BASE64,
};

const STREAM_HEADERS = [
  // Some clients compare the whole header, so it has no charset.
  ...["content-type", "text/event-stream"],
  // nginx would otherwise hold events back.
  ...["x-accel-buffering", "no"],
];
const RECONNECT = "retry: 1000\n";
/** A frame is written in pieces of about this length, since each event adds an ID to its change. */
const PIECE_LENGTH = 32 * 1024;
const TRANSIENT: ReadonlySet<StatusName> = new Set([
  "UNAVAILABLE",
  "RESOURCE_EXHAUSTED",
  "DEADLINE_EXCEEDED",
]);

export const WATCH_KEYS = route({
  operationId: "watch",
  method: "GET",
  path: "/v1/watch",
  summary: "Stream changes as server-sent events",
  query: QUERY,
  headers: { "Last-Event-ID": text("Resume after the event with this id.") },
  responses: {
    200: {
      description:
        "Each unnamed event is an Entry with `shard` and a `type` of put, delete or expire. " +
        "`progress` events carry only an id; the first says that the watch has begun. A " +
        "`failure` event has an Error, and ends the stream.",
      content: { "text/event-stream": z.string() },
    },
  },
  async serve(exchange, query) {
    const lastId = String(exchange.request.headers["last-event-id"] ?? "");
    const range = rangeOf(query);
    const field = lastId === "" ? "from" : "Last-Event-ID";
    const position = new EventPosition(range, field, lastId || query.from);
    const frames = exchange.stream("watch", {
      range,
      keyspace: query.keyspace ?? "",
      from: position.revisions,
      keyspaceNumber: position.keyspaceNumber,
      progressIntervalMs: query.progressInterval ?? 0,
      keysOnly: query.keysOnly ?? false,
    });
    const { request, response } = exchange;
    try {
      for await (const frame of frames) {
        if (frame.compacted !== undefined || !position.belongsTo(frame)) throw compacted();
        if (!response.headersSent && answerIfNotModified(exchange)) return;
        begin(exchange);
        if (request.method === "HEAD") break;
        await writeEvents(exchange, eventsOf(frame, position, query));
      }
      exchange.end();
    } catch (error) {
      if (exchange.isGone) return;
      const failure = exchange.failureOf(error);
      // Report a temporary failure as an event with status 200, because an EventSource never
      // reconnects after an error status.
      if (lastId !== "" && TRANSIENT.has(failure.status)) begin(exchange);
      if (!response.headersSent) throw namesUnknownShard(failure) ? compacted() : error;
      // The error event needs an ID too. Otherwise, a client that stores each event's ID would lose
      // its position, and resume from the current time.
      const data = toLine(errorBodyOf(failure));
      exchange.end(`event: failure\nid: ${position.id}\ndata: ${data}\n\n`);
    }
  },
});

function rangeOf(query: QueryOf<typeof QUERY>): KeyRange {
  if (query.key === undefined) return toRange(query);
  if ((query.prefix ?? query.start ?? query.end) !== undefined) {
    throw invalidField("key", "cannot be combined with prefix, start or end");
  }
  const key = keyOfUrl("key", query.key, query.keyEncoding);
  if (key.length === 0) throw invalidField("key", "must not be empty");
  return { prefix: NO_BYTES, start: key, end: keyAfter(key) };
}

/**
 * Whether the position names a shard that does not exist. Shards are never removed, so it must come
 * from another cluster.
 */
function namesUnknownShard({ reason, metadata }: HttpFailure): boolean {
  return reason === "FIELD_INVALID" && metadata["field"] === "from";
}

function compacted(): HttpError {
  const message =
    "the changes after this position are gone, or it is from another cluster or keyspace: " +
    "start a new watch, and read the current state";
  return new HttpError("HISTORY_COMPACTED", message);
}

function begin(exchange: Exchange): void {
  if (exchange.response.headersSent) return;
  exchange.begin(200, STREAM_HEADERS);
  exchange.write(RECONNECT);
}

function* eventsOf(
  { changes, progress }: WatchResponse,
  position: EventPosition,
  form: EntryForm,
): Generator<string, void> {
  for (const [at, change] of changes.entries()) {
    const isNew = position.pass(change);
    if (at === changes.length - 1) position.reach(progress);
    if (isNew) yield `id: ${position.id}\ndata: ${toLine(toChange(change, form))}\n\n`;
  }
  if (changes.length > 0) return;
  position.reach(progress);
  yield `event: progress\nid: ${position.id}\ndata: {}\n\n`;
}

/**
 * Events are ASCII. Without a charset, Python's requests decodes text as Latin-1, and line readers
 * such as its `splitlines` also split at Unicode line separators.
 */
function toLine(data: object): string {
  return JSON.stringify(data).replace(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function toChange({ kind, entry, shard }: Change, { keysOnly, base64 }: EntryForm): object {
  const isPut = kind === ChangeKind.PUT;
  const type = isPut ? "put" : kind === ChangeKind.EXPIRE ? "expire" : "delete";
  return { type, ...(entry && toEntry(entry, { keysOnly: !isPut || keysOnly, base64 })), shard };
}

async function writeEvents(exchange: Exchange, events: Iterable<string>): Promise<void> {
  const { response, signal } = exchange;
  let piece = "";
  for (const event of events) {
    if (piece.length >= PIECE_LENGTH) {
      if (!exchange.write(piece)) await once(response, "drain", { signal });
      piece = "";
    }
    piece += event;
  }
  exchange.writeMessage(piece);
}
