/** Orders the writes of each record as they were called. */
import { Line } from "../admission.js";
import { classifyError } from "../api/errors.js";
import { KeyTurns, type Turn } from "../key-turns.js";
import type { RecordWrite } from "./record-write.js";

const NO_TIME_LIMIT = { schedule: () => () => undefined };

export class RecordOrder {
  readonly #turns = new KeyTurns(NO_TIME_LIMIT);
  /** A turn takes much memory, so a queued write gets it only when it or a later one is admitted. */
  readonly #withoutTurn = new Line<RecordWrite>();

  add(write: RecordWrite, keyspace: string): void {
    write.keyspace = keyspace;
    this.#withoutTurn.items.add(write);
  }

  turnOf(write: RecordWrite): Turn {
    while (write.turn === undefined) {
      const first = this.#withoutTurn.shift() as RecordWrite;
      first.turn = this.#turns.join(
        first.keys.map((key) => `${first.keyspace}\u0100${key}`),
        0,
      );
    }
    return write.turn as Turn;
  }

  /** Notes the end of a transaction. A caller's abort or short deadline says nothing about the record. */
  finish(write: RecordWrite, error: unknown, hasDefaultDeadline: boolean): void {
    const { turn } = write;
    if (turn === undefined) this.#withoutTurn.items.delete(write);
    else if (error === undefined) turn.failures = 0;
    else if (hasDefaultDeadline && ["timeout", "unavailable"].includes(classifyError(error).kind))
      turn.failures += 1;
  }
}
