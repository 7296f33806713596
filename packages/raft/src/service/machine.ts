/** The replicated state of a service: the user's object, and the roster of members. */

import { buffer } from "node:stream/consumers";
import { isError, reasonOf } from "@titan/platform";
import type { Command, InMemoryStateMachine } from "../host/state-machine.js";
import { Draft } from "./draft.js";
import { RaftServiceError } from "./errors.js";
import { encode, must, type Settings } from "./options.js";
import { pack, unpack } from "./packet.js";

export interface Founding {
  /** A random number that tells this service from others with the same name. */
  readonly id: number;
  readonly peers: Readonly<Record<number, string>>;
}

export interface Roster {
  founding?: Founding;
  readonly addresses: Record<number, string>;
  /** Nodes that are being removed, or have been. */
  readonly removed: number[];
}

/** The header of a log entry. The body is the command, or the initial state. */
export type Entry =
  | { readonly type: "command" }
  | { readonly type: "found"; readonly founding: Founding }
  | { readonly type: "address"; readonly node: number; readonly address: string }
  | { readonly type: "remove"; readonly node: number };

/** The header of a command's result. */
interface Outcome {
  readonly hasResult?: boolean;
  readonly thrown?: { readonly name: string; readonly message: string; readonly code?: unknown };
}

/** A constant, because all members must reject the same commands. */
const MAX_RESULT_BYTES = 16 * 1024 * 1024;
const MAX_MESSAGE_LENGTH = 4096;

export class ServiceMachine implements InMemoryStateMachine {
  readonly kind = "in-memory";
  readonly snapshotIsCopy = true;
  roster: Roster = { addresses: {}, removed: [] };
  readonly #settings: Settings;
  readonly #onChange: (what: "state" | "roster") => void;
  /** JSON state is kept as an object. Any other is kept encoded, and decoded for each call. */
  readonly #isJson: boolean;
  #state: unknown;

  constructor(settings: Settings, onChange: (what: "state" | "roster") => void) {
    this.#settings = settings;
    this.#onChange = onChange;
    this.#isJson = settings.codecs.state.kind === "json";
    this.#load(settings.initial);
  }

  apply(commands: readonly Command[]): (Uint8Array | undefined)[] {
    return commands.map(({ data }) => {
      const { header, body } = unpack<Entry>(data);
      if (header.type === "command") return this.#execute(body);
      this.#changeRoster(header, body);
      this.#onChange("roster");
      return undefined;
    });
  }

  snapshot(): Uint8Array[] {
    return [pack(this.roster, this.#encoded())];
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { header, body } = unpack<Roster>(await buffer(chunks));
    this.#load(body);
    this.roster = header;
    this.#onChange("roster");
    this.#onChange("state");
  }

  /** Returns a value that shares nothing with the state. */
  read(select: ((state: unknown) => unknown) | undefined): unknown {
    const codec = this.#settings.codecs.state;
    if (select === undefined) return codec.decode(this.#encoded());
    if (!this.#isJson) return select(codec.decode(this.#encoded()));
    const draft = new Draft(
      this.#state,
      "read() cannot change the state: use execute(), or a copy",
    );
    const value = synchronous("the function of read()", select(draft.state));
    return value === undefined ? value : codec.decode(encode("the result of read()", codec, value));
  }

  #execute(command: Uint8Array): Uint8Array {
    const { apply, codecs } = this.#settings;
    const draft = this.#isJson ? new Draft(this.#state) : undefined;
    const state = draft?.state ?? codecs.state.decode(this.#encoded());
    try {
      const result = synchronous("apply", apply(state, codecs.command.decode(command)));
      const body = result === undefined ? undefined : encode("result", codecs.result, result);
      const size = body?.length ?? 0;
      must(
        size <= MAX_RESULT_BYTES,
        `the result takes ${size} bytes, more than 16 MiB: use read()`,
      );
      if (draft === undefined) this.#load(encode("state", codecs.state, state));
      else draft.commit();
      this.#onChange("state");
      return pack({ hasResult: body !== undefined } satisfies Outcome, body);
    } catch (error) {
      draft?.rollBack();
      return pack({ thrown: describe(error) } satisfies Outcome);
    }
  }

  #changeRoster(entry: Exclude<Entry, { type: "command" }>, body: Uint8Array): void {
    const { roster } = this;
    switch (entry.type) {
      case "found":
        if (roster.founding !== undefined) return;
        roster.founding = entry.founding;
        Object.assign(roster.addresses, entry.founding.peers);
        this.#load(body);
        return;
      case "address":
        roster.addresses[entry.node] = entry.address;
        return;
      case "remove":
        if (!roster.removed.includes(entry.node)) roster.removed.push(entry.node);
        return;
      default:
        throw new Error("the log has an entry of a newer release: upgrade this member");
    }
  }

  #load(bytes: Uint8Array): void {
    const decoded = this.#settings.codecs.state.decode(bytes);
    this.#state = this.#isJson ? decoded : Buffer.from(bytes);
  }

  #encoded(): Uint8Array {
    const { state } = this.#settings.codecs;
    return this.#isJson ? state.encode(this.#state) : (this.#state as Uint8Array);
  }
}

/**
 * Decodes a command's result, in the same way on the leader and on any other member.
 * @throws RaftServiceError `RAFT_SERVICE_REJECTED`, `RAFT_SERVICE_RESULT_LOST`
 */
export function decodeResult(bytes: Uint8Array, { codecs }: Settings): unknown {
  const { header, body } = unpack<Outcome>(bytes);
  const { thrown, hasResult } = header;
  if (thrown !== undefined) {
    const cause = Object.assign(new Error(thrown.message), thrown);
    const message = `the command was rejected: ${thrown.message}`;
    throw new RaftServiceError({ code: "RAFT_SERVICE_REJECTED", message }, { cause });
  }
  try {
    return hasResult === true ? codecs.result.decode(body) : undefined;
  } catch (cause) {
    const message = `the command was applied, but its result cannot be decoded: ${reasonOf(cause)}`;
    const init = { code: "RAFT_SERVICE_RESULT_LOST", outcome: "applied", message } as const;
    throw new RaftServiceError(init, { cause });
  }
}

function describe(error: unknown): NonNullable<Outcome["thrown"]> {
  const { code, message = reasonOf(error) } = Object(error) as Record<string, unknown>;
  return {
    name: isError(error) ? reasonOf(error.name) : "Error",
    message: reasonOf(message).slice(0, MAX_MESSAGE_LENGTH),
    ...((typeof code === "string" || typeof code === "number") && { code }),
  };
}

function synchronous(name: string, value: unknown): unknown {
  if (typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then !== "function")
    return value;
  Promise.resolve(value).catch(() => undefined);
  throw new TypeError(`${name} must be synchronous, but it returned a promise`);
}
