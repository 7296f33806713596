/**
 * Guards the commands that write keys directly. They refuse the keys of collections and queues, unless
 * the user states the bypass. Such a write prints a warning and is recorded in the collection, as in an
 * import.
 */

import { Buffer } from "node:buffer";
import { type KeySpan, keyAfter, prefixEnd } from "@titan/kv-common";
import {
  type DirectWrite,
  isCollectionKey,
  LiveCollections,
  type Owner,
  ownerInRange,
  ownerOfKey,
  rawWriteRefusal,
} from "@titan/kv-common/import";
import { UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import type { CliCommand, CommandContext } from "../parse/command.js";
import { keyReaderOf } from "./database.js";
import { putWithoutTtl } from "./default-ttl.js";

export interface BypassFlags {
  readonly bypassCollections?: boolean | undefined;
}

/** How many definitions are read at once. */
const READS_AT_ONCE = 64;
/** A `take` passes over held keys, so it can reach this much further than its limit. */
const HELD_KEYS = 1_000;

export function withBypass(command: CliCommand): CliCommand {
  return command.option(
    "--bypass-collections",
    "write into existing collections and queues; then rebuild()",
  );
}

/**
 * Call it before a write. It makes no call for keys without `#`.
 * @throws UsageError if a collection or queue owns any of the keys
 */
export async function refuseOwned(
  context: CommandContext,
  flags: BypassFlags,
  writes: readonly DirectWrite[],
): Promise<void> {
  if (flags.bypassCollections) return;
  const keysByRoot = new Map<string, Buffer>();
  for (const write of writes) {
    if ("prefix" in write) {
      await refuseInSpan(context, async () => ({
        from: write.prefix,
        to: prefixEnd(write.prefix),
      }));
      continue;
    }
    const key = Buffer.from(write.key);
    const end = key.indexOf("#");
    if (end > 0) keysByRoot.set(key.toString("latin1", 0, end), key);
  }
  const keys = [...keysByRoot.values()];
  for (let at = 0; at < keys.length; at += READS_AT_ONCE) {
    const part = keys.slice(at, at + READS_AT_ONCE);
    for (const owner of await Promise.all(part.map((key) => ownerOf(context, key)))) refuse(owner);
  }
}

/** As `refuseOwned`, for the keys that a `take` can reach. It does not list the whole range. */
export async function refuseOwnedAtEnd(
  context: CommandContext,
  flags: BypassFlags & { readonly limit?: number; readonly reverse?: true },
  { from, to }: KeySpan,
): Promise<void> {
  const { client, call } = context;
  const { bypassCollections, limit = 1, reverse } = flags;
  if (bypassCollections) return;
  await refuseInSpan(context, async () => {
    const range = { ...call, ...toRange({ from, to }), reverse, limit: limit + HELD_KEYS };
    const keys: Uint8Array[] = [];
    for await (const key of client.keys(range)) keys.push(key);
    const last = keys[range.limit - 1];
    if (last === undefined) return { from, to };
    return reverse ? { from: last, to } : { from, to: keyAfter(last) };
  });
}

async function refuseInSpan(
  context: CommandContext,
  spanOf: () => Promise<KeySpan>,
): Promise<void> {
  try {
    refuse(await ownerInRange(keyReaderOf(context.client, context), toRange(await spanOf())));
  } catch (error) {
    if (!isInQuorumKeyspace(error)) throw error;
  }
}

/** An empty bound stands for none. */
function toRange({ from, to }: KeySpan): { gte?: Uint8Array; lt?: Uint8Array } {
  return { ...(from.length > 0 && { gte: from }), ...(to.length > 0 && { lt: to }) };
}

/** The definition may be on a shard that is down, which must not stop the write of an ordinary key. */
async function ownerOf(context: CommandContext, key: Buffer): Promise<Owner | undefined> {
  try {
    return await ownerOfKey(keyReaderOf(context.client, context), key);
  } catch (error) {
    if (isCollectionKey(key) && !isInQuorumKeyspace(error)) throw error;
    return undefined;
  }
}

/** A quorum keyspace has no collections, and may accept a write with fewer replicas than a read needs. */
function isInQuorumKeyspace(error: unknown): boolean {
  return isClientError(error) && error.reason === "QUORUM_UNAVAILABLE";
}

function refuse(owner: Owner | undefined): void {
  if (owner === undefined) return;
  const command = owner.kind === "queue" ? "queue" : "records";
  throw new UsageError(
    `${rawWriteRefusal(owner)}; use 'titan ${command}', or pass --bypass-collections`,
  );
}

/**
 * Records and warns about writes to keys of collections. It makes no calls for other keys, and
 * ignores a failed call.
 */
export async function noteWrites(
  { client, call, print }: CommandContext,
  writes: readonly DirectWrite[],
): Promise<void> {
  const collections = new LiveCollections((range) => client.keys({ ...call, ...range }));
  await collections.markWritten(
    writes,
    (mark) => putWithoutTtl(client, mark, new Uint8Array(), call),
    (mark) => client.cas(mark, { expected: { value: new Uint8Array() }, remove: true }, call),
  );
  for (const warning of collections.warnings()) await print.warn(warning);
}

/** Awaits a write call, and then calls `noteWrites` unless the call certainly changed nothing. */
export async function noting<Result>(
  context: CommandContext,
  writes: readonly DirectWrite[],
  pending: Promise<Result>,
  isApplied: (result: Result) => boolean = () => true,
): Promise<Result> {
  const result = await pending.catch(async (error: unknown) => {
    if (isClientError(error) && error.outcome !== "not-applied") await noteWrites(context, writes);
    throw error;
  });
  if (isApplied(result)) await noteWrites(context, writes);
  return result;
}
