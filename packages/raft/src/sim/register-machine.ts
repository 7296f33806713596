/** The simulator's own state machines: a few registers that count their writes. */

import type {
  Command,
  InMemoryStateMachine,
  OnDiskStateMachine,
  TakenSnapshot,
} from "../host/state-machine.js";
import { gather } from "../testing/gather.js";
import type { SimSettings } from "./settings.js";
import type { MachinePlace, SimulatedMachine } from "./simulated-machine.js";

const REGISTERS = 8;
const FACTOR = 0x9e37_79b1;
const STATE_BYTES = 8 + REGISTERS * 8;

export function registerMachines({ machineKind, stateBytes }: SimSettings): SimulatedMachine {
  return {
    create(place) {
      if (machineKind === "in-memory") return new MemoryRegisters(stateBytes);
      return new StoredRegisters(stateBytes, place);
    },
    command(random) {
      const command = Buffer.alloc(5 + random.nextInt(40));
      command[0] = random.nextInt(REGISTERS);
      command.writeUInt32LE(random.nextInt(2 ** 32), 1);
      return command;
    },
    fingerprint: (machine) => (machine as MemoryRegisters | StoredRegisters).digest,
  };
}

class Registers {
  readonly #values = new Float64Array(REGISTERS);
  readonly #stateBytes: number;
  index = 0;
  digest = 0;

  constructor(stateBytes: number) {
    this.#stateBytes = Math.max(STATE_BYTES, stateBytes);
  }

  apply(commands: readonly Command[]): Uint8Array[] {
    return commands.map((command) => this.#write(command));
  }

  /** @returns how often the register has been written */
  #write({ index, data }: Command): Uint8Array {
    const register = (data[0] ?? 0) % REGISTERS;
    const writes = Math.floor((this.#values[register] ?? 0) / 2 ** 32) + 1;
    const value = Buffer.from(data.buffer, data.byteOffset).readUInt32LE(1);
    this.#values[register] = writes * 2 ** 32 + value;
    this.digest = Math.imul(this.digest ^ value ^ register, FACTOR) | 0;
    this.index = index;
    return Uint8Array.of(register, writes & 255, writes >>> 8);
  }

  encode(): Uint8Array {
    const bytes = Buffer.alloc(this.#stateBytes);
    bytes.writeUIntLE(this.index, 0, 4);
    bytes.writeInt32LE(this.digest, 4);
    for (const [at, value] of this.#values.entries()) bytes.writeDoubleLE(value, 8 + at * 8);
    return bytes;
  }

  decode(bytes: Buffer): void {
    this.index = bytes.readUIntLE(0, 4);
    this.digest = bytes.readInt32LE(4);
    for (const at of this.#values.keys()) this.#values[at] = bytes.readDoubleLE(8 + at * 8);
  }
}

class MemoryRegisters extends Registers implements InMemoryStateMachine {
  readonly kind = "in-memory";

  snapshot(): Iterable<Uint8Array> {
    return [this.encode()];
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.decode(await gather(chunks));
  }
}

/** Keeps its state in memory, and at each sync replaces a file with it. */
class StoredRegisters extends Registers implements OnDiskStateMachine {
  readonly kind = "on-disk";
  readonly #place: MachinePlace;
  readonly #path: string;

  constructor(stateBytes: number, place: MachinePlace) {
    super(stateBytes);
    this.#place = place;
    this.#path = place.fileSystem.join(place.directory, "state");
  }

  async open(): Promise<number> {
    const { fileSystem, directory } = this.#place;
    await fileSystem.makeDirectory(directory);
    await fileSystem.syncDirectory(fileSystem.join(directory, ".."));
    const found = await fileSystem.stat(this.#path);
    if (found === undefined) return 0;
    const handle = await fileSystem.open(this.#path, "read");
    const bytes = Buffer.alloc(found.size);
    await handle.read(bytes, 0);
    await handle.close();
    this.decode(bytes);
    return this.index;
  }

  async sync(): Promise<number> {
    const { fileSystem, directory } = this.#place;
    const { index } = this;
    const draft = `${this.#path}.new`;
    if ((await fileSystem.stat(draft)) !== undefined) await fileSystem.unlink(draft);
    const handle = await fileSystem.open(draft, "create-exclusive");
    await handle.write(this.encode(), 0);
    await handle.sync();
    await handle.close();
    await fileSystem.rename(draft, this.#path);
    await fileSystem.syncDirectory(directory);
    return index;
  }

  snapshot(): TakenSnapshot {
    return { index: this.index, chunks: [this.encode()] };
  }

  async restore(snapshot: Parameters<OnDiskStateMachine["restore"]>[0]): Promise<void> {
    this.decode(await gather(snapshot.chunks));
    this.index = snapshot.index;
    await this.sync();
  }
}
