/**
 * A checkpointer for LangGraph: `graph.compile({ checkpointer: new TitanSaver(db) })`.
 * The thread is the hash tag of its keys, so each write involves one shard. A tuple follows the tag:
 *
 *   checkpoint{THREAD}  [namespace, checkpoint ID]                  a checkpoint without its values
 *   value{THREAD}       [namespace, channel, version]               a value, which checkpoints share
 *   write{THREAD}       [namespace, checkpoint ID, task ID, index]  a pending write
 */
import { isDeepStrictEqual } from "node:util";
import type { RunnableConfig } from "@langchain/core/runnables";
import {
  BaseCheckpointSaver,
  type ChannelVersions,
  type Checkpoint,
  type CheckpointListOptions,
  type CheckpointMetadata,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  compareWritesSortKeys,
  getCheckpointId,
  maxChannelVersion,
  type PendingWrite,
  type SerializerProtocol,
  TASKS,
  WRITES_IDX_MAP,
  type WritesSortKey,
  writesSortKey,
} from "@langchain/langgraph-checkpoint";
import { encodeKey, type Key, type KeyPart, type KeyValueStore, keyPrefix } from "@titan/bitcask";

export interface TitanSaverOptions {
  /** Begins every key. @default "langgraph:" */
  readonly prefix?: string;
  readonly serde?: SerializerProtocol;
}

type Kind = "checkpoint" | "value" | "write";

/** Identifies a checkpoint. An empty `id` means that none is given. */
interface Address {
  readonly thread: string;
  readonly namespace: string;
  readonly id: string;
}

interface StoredCheckpoint extends Address {
  readonly parentId: string;
  readonly checkpoint: Checkpoint;
  readonly metadata: CheckpointMetadata<Record<string, unknown>>;
}

interface StoredWrite {
  readonly taskId: string;
  readonly channel: string;
  readonly order: WritesSortKey;
}

const NEWLINE = 0x0a;
const DELETIONS_PER_STEP = 100;

export class TitanSaver extends BaseCheckpointSaver {
  readonly #db: KeyValueStore<Uint8Array>;
  readonly #prefix: string;

  constructor(
    db: Pick<KeyValueStore<unknown, Key, never>, "view">,
    options: TitanSaverOptions = {},
  ) {
    super(options.serde);
    this.#db = db.view({ keys: "string", values: "bytes" });
    this.#prefix = options.prefix ?? "langgraph:";
  }

  /** Without the random fraction, two forks of a thread would overwrite each other's values. */
  override getNextVersion(current = 0): number {
    return Math.floor(current) + 1 + Math.random();
  }

  async getTuple(config: RunnableConfig): Promise<CheckpointTuple | undefined> {
    if (config.configurable?.["thread_id"] === undefined) return undefined;
    const range = { ...this.#rangeOf(toConfig(toAddress(config))), reverse: true, limit: 1 };
    for await (const { value } of this.#db.entries(range)) {
      return this.#complete(await this.#decode(value));
    }
    return undefined;
  }

  /** Yields the checkpoints of each thread and namespace from the newest to the oldest. */
  async *list(
    config: RunnableConfig,
    { limit = Infinity, before = {}, filter = {} }: CheckpointListOptions = {},
  ): AsyncGenerator<CheckpointTuple> {
    const namespace: string | undefined = config.configurable?.["checkpoint_ns"];
    const id = getCheckpointId(config);
    const beforeId = getCheckpointId(before);
    const isWanted = (stored: StoredCheckpoint): boolean =>
      (namespace === undefined || stored.namespace === namespace) &&
      (id === "" || stored.id === id) &&
      (beforeId === "" || stored.id < beforeId) &&
      Object.entries(filter).every(
        ([name, value]) => value === undefined || isDeepStrictEqual(stored.metadata[name], value),
      );

    let count = 0;
    const range = { ...this.#rangeOf(config), reverse: true, consistent: false } as const;
    for await (const { value } of this.#db.entries(range)) {
      if (count >= limit) return;
      const stored = await this.#decode<StoredCheckpoint>(value);
      const tuple = isWanted(stored) ? await this.#complete(stored) : undefined;
      if (tuple === undefined) continue;
      count += 1;
      yield tuple;
    }
  }

  async put(
    config: RunnableConfig,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions,
  ): Promise<RunnableConfig> {
    const parent = toAddress(config);
    const stored: StoredCheckpoint = {
      ...parent,
      id: checkpoint.id,
      parentId: parent.id,
      checkpoint: { ...checkpoint, channel_values: {} },
      metadata,
    };
    const values = new Map<string, unknown>([[this.#key("checkpoint", stored, stored.id), stored]]);
    for (const [channel, version] of Object.entries(newVersions)) {
      if (!Object.hasOwn(checkpoint.channel_values, channel)) continue;
      values.set(this.#key("value", stored, channel, version), checkpoint.channel_values[channel]);
    }
    const puts = [...values].map(async ([key, value]) => {
      return { type: "put", key, value: await this.#encode(value) } as const;
    });
    // A checkpoint shares its unchanged values with its parent, and is incomplete without them.
    const hasParent = { key: this.#key("checkpoint", parent, parent.id), exists: true };
    const { succeeded } = await this.#db.txn({
      if: parent.id === "" ? [] : [hasParent],
      then: await Promise.all(puts),
    });
    if (!succeeded) {
      const message = `the thread "${parent.thread}" has no checkpoint ${parent.id}; if the thread was deleted, start a new run`;
      throw Object.assign(new Error(message), { code: "CHECKPOINT_MISSING" });
    }
    return toConfig(stored);
  }

  async putWrites(
    config: RunnableConfig,
    writes: PendingWrite[],
    taskId: string,
    taskPath = "",
  ): Promise<void> {
    const address = toAddress(config);
    if (address.id === "") throw new TypeError("the config needs configurable.checkpoint_id");
    const puts = await Promise.all(
      writes.map(async ([channel, value], position) => {
        const isSpecial = Object.hasOwn(WRITES_IDX_MAP, channel);
        const index = isSpecial ? WRITES_IDX_MAP[channel]! : position;
        const write: StoredWrite = {
          taskId,
          channel,
          order: writesSortKey(taskPath, taskId, index),
        };
        const key = this.#key("write", address, address.id, taskId, index);
        return { key, isSpecial, bytes: withHeader(write, await this.#encode(value)) };
      }),
    );
    // A task's first results stay, whereas its special writes, such as an error, are replaced.
    await this.#db.transaction(async (tx) => {
      const existing = await tx.getMany(puts.map(({ key }) => key));
      for (const [at, { key, isSpecial, bytes }] of puts.entries()) {
        if (isSpecial || existing[at] === undefined) tx.put(key, bytes);
      }
    });
  }

  /** Deletes the rest only while the thread has no checkpoint, so that none is ever incomplete. */
  async deleteThread(threadId: string): Promise<void> {
    const { thread } = toAddress({ configurable: { thread_id: threadId } });
    const checkpoints = { prefix: this.#threadPrefix("checkpoint", thread) };
    await this.#db.deleteRange(checkpoints);
    for (const kind of ["write", "value"] as const) {
      const step = { prefix: this.#threadPrefix(kind, thread), limit: DELETIONS_PER_STEP };
      for (;;) {
        const keys: string[] = [];
        for await (const key of this.#db.keys(step)) keys.push(key);
        if (keys.length === 0) break;
        const isDeleted = await this.#db.transaction(async (tx) => {
          for await (const _ of tx.entries({ ...checkpoints, limit: 1 })) return false;
          for (const key of keys) tx.delete(key);
          return true;
        });
        if (!isDeleted) await this.#db.deleteRange(checkpoints);
      }
    }
  }

  /** Adds a checkpoint's values and writes. Returns `undefined` if it was deleted meanwhile. */
  async #complete(stored: StoredCheckpoint): Promise<CheckpointTuple | undefined> {
    const { checkpoint, metadata, parentId } = stored;
    const versions = Object.entries(checkpoint.channel_versions);
    const keys = versions.map(([channel, version]) => this.#key("value", stored, channel, version));
    const [values, pendingWrites] = await Promise.all([
      this.#db.getMany(keys),
      this.#writesOf(stored),
    ]);
    for (const [at, [channel]] of versions.entries()) {
      const bytes = values[at];
      if (bytes !== undefined) checkpoint.channel_values[channel] = await this.#decode(bytes);
    }
    const tuple: CheckpointTuple = {
      config: toConfig(stored),
      checkpoint,
      metadata,
      pendingWrites,
    };
    if (parentId !== "") {
      const parent = { ...stored, id: parentId };
      tuple.parentConfig = toConfig(parent);
      if (checkpoint.v < 4) await this.#addPendingSends(checkpoint, parent);
    }
    const current = await this.#db.get(this.#key("checkpoint", stored, stored.id));
    return current === undefined ? undefined : tuple;
  }

  /** Before version 4 of LangGraph's format, a checkpoint's tasks were writes of its parent. */
  async #addPendingSends(checkpoint: Checkpoint, parent: Address): Promise<void> {
    const sends = (await this.#writesOf(parent)).filter(([, channel]) => channel === TASKS);
    const versions = Object.values(checkpoint.channel_versions);
    checkpoint.channel_values[TASKS] = sends.map(([, , value]) => value);
    checkpoint.channel_versions[TASKS] = versions.length > 0 ? maxChannelVersion(...versions) : 1;
  }

  async #writesOf({ thread, namespace, id }: Address): Promise<CheckpointPendingWrite[]> {
    const prefix = this.#threadPrefix("write", thread) + keyPrefix([namespace, id]);
    // A plain scan of several pages could see only some of a task's writes, and `readOnly` would
    // take a snapshot of every shard.
    const stored = await this.#db.transaction(async (tx) => {
      const found: Uint8Array[] = [];
      for await (const { value } of tx.entries({ prefix })) found.push(value);
      return found;
    });
    const writes = await Promise.all(
      stored.map(splitHeader).map(async ({ header, body }) => {
        return { ...(header as StoredWrite), value: await this.#decode(body) };
      }),
    );
    writes.sort((a, b) => compareWritesSortKeys(a.order, b.order));
    return writes.map(({ taskId, channel, value }) => [taskId, channel, value]);
  }

  /** The narrowest range of keys that has all the checkpoints which `config` selects. */
  #rangeOf(config: RunnableConfig): { prefix: string } | { gte: string; lte: string } {
    const { thread_id, checkpoint_ns } = config.configurable ?? {};
    if (thread_id === undefined) return { prefix: `${this.#prefix}checkpoint{` };
    const address = toAddress(config);
    const prefix = this.#threadPrefix("checkpoint", address.thread);
    if (checkpoint_ns === undefined) return { prefix };
    if (address.id === "") return { prefix: prefix + keyPrefix([address.namespace]) };
    const key = this.#key("checkpoint", address, address.id);
    return { gte: key, lte: key };
  }

  #threadPrefix(kind: Kind, thread: string): string {
    return `${this.#prefix}${kind}{${encodeKey([thread])}}`;
  }

  #key(kind: Kind, { thread, namespace }: Address, ...parts: KeyPart[]): string {
    return this.#threadPrefix(kind, thread) + encodeKey([namespace, ...parts]);
  }

  async #encode(value: unknown): Promise<Uint8Array> {
    const [type, bytes] = await this.serde.dumpsTyped(value);
    return withHeader(type, bytes);
  }

  #decode<T>(bytes: Uint8Array): Promise<T> {
    const { header: type, body } = splitHeader(bytes);
    return this.serde.loadsTyped(type as string, body);
  }
}

function toAddress(config: RunnableConfig): Address {
  const { thread_id, checkpoint_ns } = config.configurable ?? {};
  if (typeof thread_id !== "string" && typeof thread_id !== "number") {
    throw new TypeError("the config needs configurable.thread_id");
  }
  return { thread: String(thread_id), namespace: checkpoint_ns ?? "", id: getCheckpointId(config) };
}

function toConfig({ thread, namespace, id }: Address): RunnableConfig {
  return { configurable: { thread_id: thread, checkpoint_ns: namespace, checkpoint_id: id } };
}

/** Puts one line of JSON before the bytes. */
function withHeader(header: unknown, body: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), body]);
}

function splitHeader(bytes: Uint8Array): { header: unknown; body: Uint8Array } {
  const end = bytes.indexOf(NEWLINE);
  const header: unknown = JSON.parse(new TextDecoder().decode(bytes.subarray(0, end)));
  return { header, body: new Uint8Array(bytes.subarray(end + 1)) };
}
