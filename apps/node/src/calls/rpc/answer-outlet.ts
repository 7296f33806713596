/**
 * Keeps the memory of answers reserved until the client has read them, and lets the budget cut off
 * a client that does not. Each protocol supplies the state of its connection.
 */
import type { Reservation, Stallable } from "../../model/memory-budget.js";
import type { StreamOutlet } from "./calls.js";

/** How many checks of the budget, at four per second, a message may stay unread. */
const MAX_UNREAD_CHECKS = { silent: 8, stream: 16, unary: 80 };
/** A connection that sends less between two checks carries only pings and small answers. */
export const MOVING_BYTES = 16 * 1024;

interface Closable {
  readonly destroyed: boolean;
  once(event: "close", listener: () => void): unknown;
}

export abstract class AnswerOutlet<Stream extends Closable = Closable>
  implements StreamOutlet, Stallable
{
  owner = "";
  isSlow = false;
  protected readonly stream: Stream;
  #memory: Reservation | undefined;
  /** How long a message may take on a connection that is busy with others. */
  #maxUnreadChecks = MAX_UNREAD_CHECKS.unary;
  #checks = 0;
  #silentChecks = 0;
  /** The checks at which the connection could have carried more. */
  #ignoredChecks = 0;
  #writtenBytes = 0;
  #evictedAt: number | undefined;
  /** The sizes of a stream's messages that are not written yet, the oldest first. */
  readonly #unsent: number[] = [];
  #unsentBytes = 0;
  #unsentMemory: Reservation | undefined;
  #onSent: (() => void) | undefined;

  constructor(stream: Stream) {
    this.stream = stream;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  keepUntilClosed(memory: Reservation): void {
    if (this.#attach(memory)) memory.budget.supervise(this);
  }

  beginStream(memory: Reservation): void {
    this.#maxUnreadChecks = MAX_UNREAD_CHECKS.stream;
    if (this.#attach(memory)) this.#unsentMemory = memory.part();
  }

  sending(bytes: number): void {
    if (this.#unsentMemory === undefined) return;
    if (this.#unsent.push(bytes) === 1) this.#unsentMemory.budget.supervise(this);
    this.#unsentBytes += bytes;
    this.#unsentMemory.resize(this.#unsentBytes);
  }

  sent(): void {
    this.#unsentBytes -= this.#unsent.shift() ?? 0;
    this.#checks = 0;
    this.#silentChecks = 0;
    this.#ignoredChecks = 0;
    this.#unsentMemory?.resize(this.#unsentBytes);
    if (this.#unsent.length === 0) this.#memory?.budget.forget(this);
    this.#onSent?.();
  }

  async drained(bytes: number): Promise<void> {
    while (this.#unsentBytes > bytes) {
      await new Promise<void>((resolve) => {
        this.#onSent = resolve;
      });
    }
  }

  isStalled(): boolean {
    const written = this.writtenBytes();
    const isMoving = written - this.#writtenBytes >= MOVING_BYTES;
    if (isMoving) this.#writtenBytes = written;
    this.#silentChecks = isMoving ? 0 : this.#silentChecks + 1;
    this.#checks += 1;
    if (!this.isSaturated()) this.#ignoredChecks += 1;
    const isSilent = this.#silentChecks >= MAX_UNREAD_CHECKS.silent;
    this.isSlow = !isSilent && 2 * this.#ignoredChecks < this.#checks;
    return (isSilent || this.#checks >= this.#maxUnreadChecks) && (this.#memory?.bytes ?? 0) > 0;
  }

  evict(): void {
    this.#evictedAt ??= this.#checks;
    this.cutOff(this.#checks - this.#evictedAt >= MAX_UNREAD_CHECKS.silent / 2);
  }

  /** How much the connection has carried. */
  protected abstract writtenBytes(): number;
  /** Whether the connection could carry no more. */
  protected abstract isSaturated(): boolean;
  /** @param isOverdue an earlier attempt has had no effect */
  protected abstract cutOff(isOverdue: boolean): void;

  /** @returns false if the stream has closed already */
  #attach(memory: Reservation): boolean {
    this.#memory = memory;
    this.owner = memory.owner;
    const end = (): void => {
      memory.budget.forget(this);
      memory.release();
      this.#unsentMemory = undefined;
      this.#unsentBytes = 0;
      this.#onSent?.();
    };
    if (this.stream.destroyed) end();
    else this.stream.once("close", end);
    return !this.stream.destroyed;
  }
}
