/**
 * Handles commands that write a collection's keys directly, and so bypass its indexes. They print a
 * warning and record the direct write in the collection, as an import does.
 */

import { type DirectWrite, LiveCollections } from "@titan/kv-common/import";
import { isClientError } from "../failure.js";
import type { CommandContext } from "../parse/command.js";
import { putWithoutTtl } from "./default-ttl.js";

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
