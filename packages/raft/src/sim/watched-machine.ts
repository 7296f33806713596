/** A state machine whose every step is compared with that of the other members. */

import { hasGenerator } from "../host/group/state-capture.js";
import type {
  ApplyResults,
  Command,
  InMemoryStateMachine,
  OnDiskStateMachine,
  SnapshotChunks,
  StateMachine,
} from "../host/state-machine.js";
import type { Invariant } from "./checker.js";
import type { GroupFacts } from "./group-facts.js";
import type { SimWorld } from "./sim-world.js";
import type { MachinePlace } from "./simulated-machine.js";

/** The bytes of the operation's number, which the simulator puts before each command. */
const OPERATION_BYTES = 4;
/** The bytes of `index` and `chain`, which are put before each snapshot. */
const HEADER_BYTES = 12;
const FACTOR = 0x85eb_ca6b;

export function withOperation(operation: number, command: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(OPERATION_BYTES + command.length);
  bytes.writeUInt32LE(operation, 0);
  bytes.set(command, OPERATION_BYTES);
  return bytes;
}

/**
 * Tracks the last index that a member's state machine has applied, and a digest (`chain`) of all
 * commands up to it.
 */
export class MachineWatch {
  /** The index of the last applied command. */
  index = 0;
  chain = 0;
  readonly #world: SimWorld;
  readonly #place: MachinePlace;
  readonly #delay: (() => Promise<void>) | undefined;
  readonly #inner: StateMachine;

  /** @param delay awaited before each batch is applied */
  constructor(world: SimWorld, place: MachinePlace, delay: (() => Promise<void>) | undefined) {
    this.#world = world;
    this.#place = place;
    this.#delay = delay;
    this.#inner = world.simulated.create(place);
  }

  get #facts(): GroupFacts {
    return this.#world.checker.facts(this.#place.group);
  }

  #report(problem: string, invariant: Invariant = "state-machine-safety"): void {
    this.#world.checker.report(invariant, `group ${this.#place.group}: ${problem}`);
  }

  /** The wrapped state machine, for the host. */
  machine(): StateMachine {
    const inner = this.#inner;
    const apply = (commands: readonly Command[]) => this.#apply(commands);
    const close = async (): Promise<void> => inner.close?.();
    // As in the conformance suite, a machine whose snapshot reads live state must say so with
    // `snapshotIsCopy: false`. A generator always counts as reading live state.
    const snapshotIsCopy = inner.snapshotIsCopy !== false && !hasGenerator(inner);
    const shared = { apply, close, snapshotIsCopy };
    if (inner.kind === "in-memory") return { ...this.#inMemory(inner), ...shared };
    return { ...this.#onDisk(inner), ...shared };
  }

  #inMemory(inner: InMemoryStateMachine): Omit<InMemoryStateMachine, "apply"> {
    return {
      kind: "in-memory",
      snapshot: () => prefixed(this.#header(), inner.snapshot()),
      restore: async (chunks) => {
        const { header, rest } = await splitHeader(chunks);
        await inner.restore(rest);
        this.#restored(header);
      },
    };
  }

  #onDisk(inner: OnDiskStateMachine): Omit<OnDiskStateMachine, "apply"> {
    return {
      kind: "on-disk",
      open: async () => {
        const held = await inner.open();
        this.#opened(held);
        return held;
      },
      sync: () => inner.sync(),
      snapshot: async () => {
        const header = this.#header();
        const { index, chunks } = await inner.snapshot();
        return { index, chunks: prefixed(header, chunks) };
      },
      restore: async ({ index, chunks }) => {
        const { header, rest } = await splitHeader(chunks);
        await inner.restore({ index, chunks: rest });
        this.#restored(header);
      },
    };
  }

  #apply(commands: readonly Command[]): ApplyResults | Promise<ApplyResults> {
    const stripped = commands.map(({ index, term, data }) => {
      return { index, term, data: data.subarray(OPERATION_BYTES) };
    });
    const answer = (): ApplyResults | Promise<ApplyResults> => this.#inner.apply(stripped);
    const answered = this.#delay === undefined ? answer() : this.#delay().then(answer);
    const compare = (results: ApplyResults): ApplyResults => {
      for (const [at, command] of commands.entries()) this.#applied(command, results[at]);
      this.#compareFingerprint();
      return results;
    };
    return answered instanceof Promise ? answered.then(compare) : compare(answered);
  }

  #applied({ index, data }: Command, result: Uint8Array | undefined): void {
    const { node } = this.#place;
    if (index <= this.index) this.#report(`node ${node} applies ${index} after ${this.index}`);
    const operation = Buffer.from(data.buffer, data.byteOffset).readUInt32LE(0);
    this.chain = Math.imul(this.chain ^ operation ^ Math.imul(index, FACTOR), FACTOR);
    this.index = index;
    const problem = this.#facts.noteState(index, this.chain);
    if (problem !== undefined) this.#report(`${problem} (node ${node})`);
    const again = this.#facts.noteOperation(operation, index);
    if (again !== undefined) this.#report(again, "exactly-once");
    const state = this.#facts.states.get(index);
    const text = Buffer.from(result ?? []).toString("hex");
    if (state === undefined) return;
    state.result ??= text;
    if (state.result !== text)
      this.#report(`members returned different results for the command at ${index}`);
  }

  #compareFingerprint(): void {
    const state = this.#facts.states.get(this.index);
    const fingerprint = this.#world.simulated.fingerprint?.(this.#inner);
    if (fingerprint === undefined || state === undefined) return;
    state.fingerprint ??= fingerprint;
    if (state.fingerprint === fingerprint) return;
    this.#report(
      `node ${this.#place.node} differs from the other members after index ${this.index}`,
    );
  }

  /**
   * Checks the state that an on-disk state machine was opened with.
   * @param held its last index, which may be a snapshot's and so need not belong to a command
   */
  #opened(held: number): void {
    const facts = this.#facts;
    if (held > facts.lastCommitted) {
      this.#report(`the state of node ${this.#place.node} ends at ${held}, never committed`);
    }
    this.index = facts.lastCommandUpTo(held);
    const isBehind = this.index < facts.lastCommandUpTo(facts.lastCommitted);
    if (isBehind) this.#world.coverage.hit("state-behind-log");
    this.chain = facts.states.get(this.index)?.chain ?? 0;
    this.#compareFingerprint();
  }

  #restored({ index, chain }: { readonly index: number; readonly chain: number }): void {
    const { node } = this.#place;
    if (index < this.index) this.#report(`node ${node} goes back from ${this.index} to ${index}`);
    this.index = index;
    this.chain = chain;
    const problem = this.#facts.noteState(index, chain);
    if (problem !== undefined) this.#report(problem);
    this.#compareFingerprint();
  }

  #header(): Uint8Array {
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeDoubleLE(this.index, 0);
    header.writeInt32LE(this.chain, 8);
    return header;
  }
}

async function* prefixed(
  header: Uint8Array,
  chunks: SnapshotChunks | Promise<SnapshotChunks>,
): AsyncGenerator<Uint8Array> {
  const taken = await chunks;
  yield header;
  yield* taken;
}

async function splitHeader(chunks: AsyncIterable<Uint8Array>) {
  const iterator = chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < HEADER_BYTES) {
    const next = await iterator.next();
    if (next.done === true) throw new Error("a snapshot without the simulator's header");
    head = Buffer.concat([head, next.value]);
  }
  const header = { index: head.readDoubleLE(0), chain: head.readInt32LE(8) };
  const first = head.subarray(HEADER_BYTES);
  const rest = async function* (): AsyncGenerator<Uint8Array> {
    if (first.length > 0) yield first;
    yield* { [Symbol.asyncIterator]: () => iterator };
  };
  return { header, rest: rest() };
}
