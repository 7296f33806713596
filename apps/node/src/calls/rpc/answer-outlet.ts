/**
 * Keeps the memory of a response reserved until the client has read it. The node's memory budget
 * calls `isStalled` four times per second (a *check*), and may call `evict` to abort the response of
 * a client that has stopped reading. Each protocol has a subclass that reports the state of its
 * connection.
 */
import type { Reservation, Stallable } from "../../model/memory-budget.js";
import type { StreamOutlet } from "./calls.js";

/**
 * The number of checks after which an unread message counts as stalled. `silent` applies if the
 * connection makes no progress, and the other limits apply even if it does.
 */
const MAX_UNREAD_CHECKS = { silent: 8, stream: 16, unary: 80 };
/**
 * A connection counts as making progress if it sends this many bytes. Less may be only pings and
 * small responses.
 */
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
  /** Counts the checks at which the message was unread although the connection had spare capacity. */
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

  /** Returns the total number of bytes that have been written to the connection. */
  protected abstract writtenBytes(): number;
  /** Whether the connection could carry no more. */
  protected abstract isSaturated(): boolean;
  /**
   * Aborts the response.
   * @param isOverdue whether an earlier attempt to abort it has had no effect
   */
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
