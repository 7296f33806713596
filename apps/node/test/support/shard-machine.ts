/** A shard's state machine on an in-memory disk, without Raft. Commands get consecutive indexes. */
import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import type { Command } from "@titan/raft";
import {
  decodeResult,
  encodeCommand,
  type ShardAnswer,
  type ShardCommand,
} from "../../src/shard/commands/command-codec.js";
import type { WriteId } from "../../src/shard/commands/definition.js";
import { ShardMachine } from "../../src/shard/shard-machine.js";
import { resolveShardOptions, type ShardOptions } from "../../src/shard/shard-options.js";

let nextPid = 1;

export class MachineFixture {
  readonly fileSystem: MemoryFileSystem;
  readonly machine: ShardMachine;
  readonly clock = new ManualClock();
  /** The commands applied so far, standing in for the Raft log. */
  readonly log: Command[];
  index = 0;

  private constructor(fileSystem: MemoryFileSystem, options: ShardOptions, log: Command[]) {
    this.fileSystem = fileSystem;
    this.log = log;
    this.machine = new ShardMachine({
      directory: "/data/shards/0",
      ports: {
        fileSystem,
        clock: this.clock,
        random: new SeededRandom(1),
        processes: new FakeMachine().start(nextPid++),
      },
      options: resolveShardOptions({ dataFileMaxBytes: 8192, ...options }),
      commands: (through) => this.log.filter(({ index }) => index <= through).reverse(),
    });
  }

  static async open(
    fileSystem = new MemoryFileSystem(),
    options: ShardOptions = {},
    log: Command[] = [],
  ): Promise<MachineFixture> {
    const fixture = new MachineFixture(fileSystem, options, log);
    fixture.index = await fixture.machine.open();
    await fixture.machine.loadWatchHistory();
    return fixture;
  }

  /** Applies one command by itself. @throws KvError for a refusal */
  async run(body: ShardCommand["body"], atMs = 0, writeId?: WriteId): Promise<ShardAnswer> {
    const [answer] = await this.runAll([{ body, atMs, writeId }]);
    return decodeResult(answer ?? new Uint8Array(0));
  }

  /** Applies commands as one batch. @returns the encoded answers */
  runAll(commands: readonly ShardCommand[]): Promise<Uint8Array[]> {
    return this.runBytes(commands.map((command) => encodeCommand(command)));
  }

  async runBytes(datas: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const batch = datas.map((data) => {
      this.index += 1;
      return { index: this.index, term: 1, data } as unknown as Command;
    });
    this.log.push(...batch);
    const answers = await this.machine.apply(batch);
    return answers.map((answer) => answer ?? new Uint8Array(0));
  }

  put(
    key: string,
    value: string,
    more: { ttlMs?: number; atMs?: number } = {},
  ): Promise<ShardAnswer> {
    const { ttlMs = 0, atMs = 0 } = more;
    const bytes = { key: Buffer.from(key), value: Buffer.from(value) };
    return this.run({ type: "put", keyspace: 1, ...bytes, ttlMs }, atMs);
  }

  /** Opens a new fixture on the same files, as after a kill of the process. */
  reopen(options: ShardOptions = {}): Promise<MachineFixture> {
    return MachineFixture.open(this.fileSystem, options, this.log);
  }

  /** All bytes of a snapshot, and its index. */
  async snapshot(): Promise<{ readonly index: number; readonly bytes: Buffer }> {
    const { index, chunks } = await this.machine.snapshot();
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    return { index, bytes: Buffer.concat(parts) };
  }

  async restore(index: number, bytes: Uint8Array): Promise<void> {
    await this.machine.restore({ index, chunks: inPieces(bytes) });
    this.index = index;
  }

  /**
   * Returns all stored records in hex, except the head record, which holds the store's position.
   */
  records(): readonly string[] {
    const records: string[] = [];
    for (const { key, value } of this.machine.db.entriesSync({ gt: Buffer.from([0, 0, 1]) })) {
      records.push(`${Buffer.from(key).toString("hex")}=${Buffer.from(value).toString("hex")}`);
    }
    return records;
  }
}

async function* inPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 1000) yield bytes.subarray(at, at + 1000);
}

/** Syncs the machine, cuts the power, and opens the machine again. */
export async function crashed(before: MachineFixture): Promise<MachineFixture> {
  await before.machine.sync();
  return MachineFixture.open(before.fileSystem.crash(), {}, before.log);
}
