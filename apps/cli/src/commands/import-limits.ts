/** What the server would refuse, for checking a file and for bounding the records that are read. */

import type { NodeStatus } from "@titan/client";
import { type ImportEntry, InputError } from "@titan/kv-common/import";
import { reasonOf } from "@titan/platform";
import { UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { MAX_VALUE_BYTES } from "../input/read.js";
import { formatCount } from "../output/format.js";
import type { CommandContext } from "../parse/command.js";
import type { ByteEntry } from "../ports.js";

type Limits = Pick<NonNullable<NodeStatus["limits"]>, "keyBytes" | "valueBytes">;

/** A dry run also works without a server, so it does not wait long for one. */
const MAX_WAIT_MS = 2_000;
const HIGHEST: Limits = { keyBytes: Number.POSITIVE_INFINITY, valueBytes: MAX_VALUE_BYTES };

export class ImportLimits {
  readonly #context: CommandContext;
  readonly #total = { keys: 0, bytes: 0 };
  #limits: Limits | undefined;
  #isStandby = false;
  #isRaft: boolean | undefined;
  /** The prefixes that the caller may write. An empty one stands for all keys. */
  #writable: readonly Uint8Array[] | undefined;
  /** Why the server could not be asked. */
  #failure: string | undefined;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  /** Whether the server has told its limits. */
  get isReachable(): boolean {
    return this.#limits !== undefined && this.#failure === undefined;
  }

  async maxValueBytes(): Promise<number> {
    return (await this.#load()).valueBytes;
  }

  /** Lists entries for a dry run, which needs neither a server nor the keyspace. */
  async *entriesIfReachable(range: object): AsyncGenerator<ByteEntry> {
    const { client, call } = this.#context;
    await this.#load();
    if (this.#failure !== undefined) return;
    try {
      yield* client.scan({ ...call, ...range });
    } catch (error) {
      if (!isClientError(error) || error.reason !== "KEYSPACE_UNKNOWN") throw error;
    }
  }

  /** Whether the keyspace is known not to be a quorum keyspace, which a read of any key shows. */
  async isRaft(key: Uint8Array): Promise<boolean> {
    const { client, call, settings } = this.#context;
    if (!settings.keyspace) return true;
    await this.#load();
    if (this.#failure !== undefined) return false;
    this.#isRaft ??= await client
      .quorum(settings.keyspace)
      .get(key, call)
      .then(
        () => false,
        (error: unknown) => isClientError(error) && error.reason === "NOT_QUORUM_KEYSPACE",
      );
    return this.#isRaft;
  }

  /** @throws InputError if the server would refuse the entry */
  async check(entry: ImportEntry, isSibling: boolean): Promise<void> {
    const limits = this.#limits ?? (await this.#load());
    for (const role of ["key", "value"] as const) {
      const [{ length }, limit] = [entry[role], limits[`${role}Bytes`]];
      if (length <= limit) continue;
      const advice =
        length > MAX_VALUE_BYTES
          ? "split it"
          : `shorten it, or raise --max-${role}-bytes on every node`;
      throw new InputError(
        `the ${role} has ${length} bytes; the maximum is ${limit}: ${advice}`,
        entry,
      );
    }
    this.#writable ??= await this.#writablePrefixes();
    if (!this.#writable.some((prefix) => entry.key.subarray(0, prefix.length).equals(prefix))) {
      const advice = "`titan whoami` shows the grants";
      throw new InputError(`this user has no permission to write the key; ${advice}`, entry);
    }
    if (!isSibling) this.#total.keys += 1;
    this.#total.bytes += entry.key.length + entry.value.length;
  }

  /**
   * Warns if the import would exceed a quota, or if the keyspace is missing. Call it after the last
   * entry. Neither is an error: the entries may replace existing keys, and a script may create the
   * keyspace after the dry run.
   * @throws UsageError for a standby
   */
  async checkKeyspace(): Promise<void> {
    const { client, call, print, settings } = this.#context;
    await this.#load();
    if (this.#failure !== undefined) {
      return print.warn(`the server's limits were not checked: ${this.#failure}`);
    }
    if (this.#isStandby) {
      throw new UsageError(
        "the cluster is a standby, which refuses writes; import into its primary",
      );
    }
    await client.get(Uint8Array.of(0), call).catch(async (error: unknown) => {
      if (!isClientError(error)) throw error;
      if (error.reason !== "KEYSPACE_UNKNOWN") return;
      await print.warn(
        `the keyspace '${settings.keyspace}' does not exist; create it before the import`,
      );
    });
    // Only administrators may list quotas.
    const quotas = await client.quotas.list(call).catch(() => []);
    const quota = quotas.find(({ keyspace }) => keyspace === (settings.keyspace ?? "default"));
    if (quota === undefined) return;
    for (const [unit, used, max] of [
      ["keys", quota.usedKeys, quota.maxKeys],
      ["bytes", quota.usedBytes, quota.maxBytes],
    ] as const) {
      const total = used + this.#total[unit];
      if (max === null || total <= max) continue;
      await print.warn(
        `the keyspace would have up to ${formatCount(total)} ${unit}, above its quota of ` +
          `${formatCount(max)}; raise it with \`titan quota set\``,
      );
    }
  }

  async #writablePrefixes(): Promise<Uint8Array[]> {
    const { client, call, settings } = this.#context;
    const caller = this.isReachable
      ? await client.access.whoAmI(call).catch(() => undefined)
      : undefined;
    if (caller?.mode !== "on" || caller.isAdmin) return [Uint8Array.of()];
    const keyspaces = ["*", settings.keyspace ?? "default"];
    return caller.roles
      .flatMap(({ grants }) => grants)
      .filter(({ permission, keyspace }) => permission !== "read" && keyspaces.includes(keyspace))
      .map(({ prefix }) => prefix);
  }

  async #load(): Promise<Limits> {
    if (this.#limits !== undefined) return this.#limits;
    const { client, call } = this.#context;
    try {
      const options = { ...call, timeoutMs: Math.min(call.timeoutMs, MAX_WAIT_MS) };
      const { limits, cluster } = await client.status(undefined, options);
      this.#limits = limits ?? HIGHEST;
      this.#isStandby = cluster?.standby !== undefined;
    } catch (error) {
      call.signal.throwIfAborted();
      this.#failure = reasonOf(error);
      this.#limits = HIGHEST;
    }
    return this.#limits;
  }
}
