/** Converts the quorum options of calls into the contract's message. */

import { QuorumLevel, type QuorumOptions as QuorumMessage } from "@titan/proto";
import { notApplied } from "./errors.js";
import { NO_BYTES } from "./keys.js";
import { checkOptional } from "./options.js";
import type { GetOptions, QuorumOptions } from "./requests.js";

export const QUORUM_OPTIONS = { consistency: true, r: true, w: true } as const;

const MAX_COUNT = 2 ** 32 - 1;
const LEVELS: ReadonlyMap<unknown, QuorumLevel> = new Map<unknown, QuorumLevel>([
  [undefined, QuorumLevel.UNSPECIFIED],
  ["one", QuorumLevel.ONE],
  ["quorum", QuorumLevel.QUORUM],
  ["all", QuorumLevel.ALL],
]);

export function isQuorumLevel(level: unknown): level is QuorumOptions["consistency"] {
  return LEVELS.has(level);
}

/** @returns 0 for a count that is not set */
export function checkCount(count: number | undefined, name: "r" | "w"): number {
  return checkOptional(count, name, MAX_COUNT);
}

export function quorumMessage({ consistency, r, w }: QuorumOptions): QuorumMessage {
  const level = LEVELS.get(consistency);
  if (level === undefined) throw new TypeError('consistency must be "one", "quorum" or "all"');
  return {
    level,
    r: checkCount(r, "r"),
    w: checkCount(w, "w"),
    context: undefined,
    requestId: NO_BYTES,
    siblings: false,
  };
}

/** @returns undefined if no quorum option is set, so that either kind of keyspace takes the call */
export function writeQuorum(options: QuorumOptions | undefined): QuorumMessage | undefined {
  if (!options || (options.consistency ?? options.r ?? options.w) === undefined) return undefined;
  return quorumMessage(options);
}

/** As {@link writeQuorum}. The consistency of a read may also be one of a Raft keyspace. */
export function readQuorum(options: GetOptions | undefined): QuorumMessage | undefined {
  if (isQuorumLevel(options?.consistency)) return writeQuorum(options as QuorumOptions | undefined);
  if (options?.r === undefined) return undefined;
  throw new TypeError(`r cannot be combined with consistency "${options.consistency}"`);
}

export function contextToText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64url");
}

export function contextToBytes(text: string): Uint8Array {
  if (typeof text !== "string") throw new TypeError("context must be the string that a read gave");
  const bytes = Buffer.from(text, "base64url");
  // The decoder skips what it does not know, which could turn a damaged context into the empty one.
  if (bytes.toString("base64url") === text) return bytes;
  throw notApplied("CLIENT_INVALID_ARGUMENT", "the context is damaged: read the key again", {
    reason: "CONTEXT_INVALID",
  });
}
