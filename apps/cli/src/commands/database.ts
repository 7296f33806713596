/** Gives a command on collections or queues its database: the cluster, or an embedded store's folder. */

import type { Database } from "@titan/collections";
import { type KeyReader, readStoreKeys } from "@titan/kv-common/import";
import { closeAfter } from "@titan/platform";
import { UsageError } from "../errors.js";
import type { CliCommand, CommandContext } from "../parse/command.js";

export interface StoreFlags {
  readonly store?: string;
  readonly keyFile?: readonly string[];
}

export type Access = "read" | "write";

/** A client or a store, with keys and values as bytes. */
export interface ByteDatabase extends Database {
  get(key: Uint8Array, call: CommandContext["call"]): Promise<Uint8Array | undefined>;
  keys(range: Parameters<KeyReader["keys"]>[0]): AsyncIterable<Uint8Array>;
}

/** The maximum limits, since the command does not know which limits the application uses. */
const LIMITS = {
  maxKeyBytes: 131_071,
  maxValueBytes: 1024 * 1024 * 1024,
  maxBatchBytes: 1536 * 1024 * 1024,
};

/** With this hidden option, `openShared` accepts the options of whichever process has the store. */
const GUEST = { [Symbol.for("titan.guest")]: true };

/** Long enough for another command to finish, and short enough for a person who waits. */
const LOCK_TIMEOUT_MS = 1_000;

export function withStoreOptions(command: CliCommand): CliCommand {
  return command
    .option("--store <dir>", "use the embedded store in this folder instead of a server")
    .option(
      "--key-file <[id=]path>",
      "an encryption key of that store; repeatable",
      (path, earlier: readonly string[] | undefined) => [...(earlier ?? []), path],
    );
}

/**
 * Runs `work`, and closes a store afterwards. Reading a store sees it as of that moment, and works
 * beside any process. Writing works alone, or beside processes that share the store.
 */
export async function withDatabase<Result>(
  context: CommandContext,
  flags: StoreFlags,
  access: Access,
  work: (db: ByteDatabase) => Promise<Result>,
): Promise<Result> {
  try {
    if (flags.store === undefined) {
      if (flags.keyFile !== undefined) throw new UsageError("--key-file needs --store");
      return await work(context.client);
    }
    const store = await openStore(context, flags.store, flags.keyFile ?? [], access);
    return await closeAfter(store, () => work(store));
  } catch (error) {
    throw asUsageError(error);
  }
}

/** The libraries report a wrong argument as a TypeError or RangeError. Here it comes from the user. */
export function asUsageError(error: unknown): unknown {
  const isArgument = error instanceof TypeError || error instanceof RangeError;
  return isArgument ? new UsageError(error.message, { cause: error }) : error;
}

export function keyReaderOf(db: ByteDatabase, { call }: CommandContext): KeyReader {
  return { get: (key) => db.get(key, call), keys: (range) => db.keys({ ...call, ...range }) };
}

async function openStore(
  { ports, print }: CommandContext,
  directory: string,
  keyFiles: readonly string[],
  access: Access,
): Promise<ByteDatabase & { close(): Promise<void> }> {
  if (directory === "" || directory === ":memory:")
    throw new UsageError(`--store takes the folder of an embedded store, not '${directory}'`);
  const encryption = await readStoreKeys(keyFiles, {
    environment: ports.env,
    openInput: ports.openFile,
    warn: (text) => void print.warn(text),
  });
  const options = { ...LIMITS, encryption, createIfMissing: false, autoMerge: false };
  if (access === "read") {
    const { Bitcask } = await import("@titan/bitcask").catch(explainMissing);
    return Bitcask.open(directory, { ...options, readOnly: "snapshot" });
  }
  const { openShared } = await import("@titan/bitcask/shared").catch(explainMissing);
  return openShared(directory, { ...options, ...GUEST, lockTimeoutMs: LOCK_TIMEOUT_MS });
}

/** The store is an optional peer dependency, since most users of this command have only a cluster. */
function explainMissing(cause: NodeJS.ErrnoException): never {
  if (cause.code?.endsWith("MODULE_NOT_FOUND") !== true) throw cause;
  const message = "--store needs the package @titan/bitcask; install it beside @titan/cli";
  throw new UsageError(message, { cause });
}
