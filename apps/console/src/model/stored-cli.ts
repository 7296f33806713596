/** The `titan` commands that do the same as the pages of collections and queues. */
import type { OfOwner, RecordKey } from "./api.js";
import { type Command, MAX_INLINE_LENGTH } from "./cli.js";
import { compactJson, isJson } from "./json.js";
import { keyJson } from "./record-key.js";

function on(
  command: string,
  { keyspace, name }: OfOwner,
  args: readonly string[],
  options: Command["options"] = {},
): Command[] {
  const scope = { keyspace: keyspace !== "default" && keyspace };
  return [{ name: command, args: [name, ...args], options: { ...options, ...scope } }];
}

/** A string is in quotes if the CLI could take it for another value, or a terminal could alter it. */
function keyArgument(key: RecordKey): string {
  const isPlain = typeof key === "string" && !isJson(key) && /^[^\p{C}\p{Z}]+$/u.test(key);
  return isPlain ? key : keyJson(key);
}

export const RECORD_COMMANDS = {
  get: (owner: OfOwner, key: RecordKey) => on("records get", owner, [keyArgument(key)]),
  delete: (owner: OfOwner, key: RecordKey) => on("records delete", owner, [keyArgument(key)]),
  save: (owner: OfOwner, json: string, isNew: boolean) =>
    json.length > MAX_INLINE_LENGTH
      ? on("records put", owner, [], { "if-absent": isNew, file: "RECORD_FILE" })
      : on("records put", owner, [compactJson(json)], { "if-absent": isNew }),
};

export const QUEUE_COMMANDS = {
  remove: (queue: OfOwner, id: string) => on("queue remove", queue, [id]),
  cancelJob: (queue: OfOwner, key: string, id: string) => on("queue cancel", queue, [key], { id }),
  cancelSchedule: (queue: OfOwner, key: string) =>
    on("queue cancel", queue, [key], { schedule: true }),
  retry: (queue: OfOwner, id: string, force: boolean) => on("queue retry", queue, [id], { force }),
  retryAll: (queue: OfOwner) => on("queue retry", queue, [], { all: true }),
  discard: (queue: OfOwner, id: string) => on("queue discard", queue, [id]),
};
