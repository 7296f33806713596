/**
 * Batches the outgoing messages of all Raft groups into one *frame* (network message) per peer. The
 * host flushes the outbox at the end of each *pass*, its round of work over all groups.
 */

import type { NodeId } from "../core/ids.js";
import type { History } from "../core/storage.js";
import type { Transport } from "../transport/transport.js";
import type { Clock } from "../wal/ports.js";
import type { HostMeter } from "./observer.js";
import { FrameBuilder } from "./wire/frame-codec.js";
import type { StatedHistory, TermsMessage, WireMessage } from "./wire/host-message.js";

interface SendingGroup {
  readonly id: number;
  readonly identity: {
    readonly own: History | undefined;
    stateFor(message: WireMessage): StatedHistory | undefined;
  };
  reportUnreachable(peer: NodeId): void;
}

/** The sender of messages that belong to no group. A frame cannot name group 0. */
const HOST: SendingGroup = {
  id: 1,
  identity: { own: undefined, stateFor: () => undefined },
  reportUnreachable: () => undefined,
};

interface OpenFrame {
  readonly to: NodeId;
  readonly builder: FrameBuilder;
  /** The group of each message in the frame. */
  readonly groups: SendingGroup[];
}

const MAX_SPARES = 4;

export class Outbox {
  readonly #transport: Transport;
  readonly #maxFrameBytes: number;
  readonly #meter: HostMeter;
  /** At most one for each peer, in the order of their first messages. */
  #frames: OpenFrame[] = [];
  /** Builders are used again, since growing a buffer for each frame makes much garbage. */
  readonly #spares: FrameBuilder[] = [];

  constructor(transport: Transport, maxFrameBytes: number, meter: HostMeter) {
    this.#transport = transport;
    this.#maxFrameBytes = maxFrameBytes;
    this.#meter = meter;
  }

  /** Puts a message into the peer's frame of this pass. */
  add(group: SendingGroup, message: WireMessage): void {
    const { to } = message;
    const frame = this.#frames.find((open) => open.to === to) ?? this.#open(to);
    const { builder, groups } = frame;
    const before = builder.length;
    builder.add({ group: group.id, message, history: group.identity.stateFor(message) });
    if (builder.length > this.#transport.maxFrameBytes && groups.length > 0) {
      // The transport would refuse the whole frame, so this message starts a new one.
      builder.cutTo(before);
      this.#close(frame);
      this.add(group, message);
      return;
    }
    if (builder.length > this.#transport.maxFrameBytes) {
      // The largest message is guaranteed to fit only without the optional list of terms, so omit that.
      builder.cutTo(before);
      builder.add({ group: group.id, message, history: group.identity.own });
    }
    groups.push(group);
    if (builder.length >= this.#maxFrameBytes) this.#close(frame);
  }

  /** Like `add`, for a message that belongs to no single group. */
  addForHost(message: TermsMessage): void {
    this.add(HOST, message);
  }

  flush(): void {
    if (this.#frames.length === 0) return;
    const frames = this.#frames;
    this.#frames = [];
    for (const frame of frames) this.#send(frame);
  }

  #open(to: NodeId): OpenFrame {
    const builder = this.#spares.pop() ?? new FrameBuilder();
    const frame = { to, builder, groups: [] };
    this.#frames.push(frame);
    return frame;
  }

  #close(frame: OpenFrame): void {
    this.#frames = this.#frames.filter((open) => open !== frame);
    this.#send(frame);
  }

  #send({ to, builder, groups }: OpenFrame): void {
    const frame = builder.finish();
    if (this.#spares.length < MAX_SPARES) this.#spares.push(builder);
    const isTaken = this.#transport.send(to, frame);
    this.#meter.onFrameSent?.(to, frame.length, isTaken);
    if (isTaken) return;
    // Otherwise a leader would wait for an answer to what was never sent.
    for (const group of new Set(groups)) group.reportUnreachable(to);
  }
}

export interface Flushable {
  flush(): void;
}

/** One timer for messages that the groups of a host hold back, so that they share frames. */
export class FlushTimer {
  readonly #clock: Clock;
  readonly #outbox: Outbox;
  readonly #holders = new Set<Flushable>();
  #delayMs = Number.POSITIVE_INFINITY;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, outbox: Outbox) {
    this.#clock = clock;
    this.#outbox = outbox;
  }

  /** Flushes `holder` after `delayMs` at the latest. */
  add(holder: Flushable, delayMs: number): void {
    // The running timer may be too late for a group with a shorter delay.
    if (this.#cancel !== undefined && delayMs < this.#delayMs) this.flush();
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    this.#holders.add(holder);
    this.#cancel ??= this.#clock.schedule(this.#delayMs, () => this.flush());
  }

  flush(): void {
    if (this.#cancel === undefined) return;
    this.#cancel();
    this.#cancel = undefined;
    for (const holder of this.#holders) holder.flush();
    this.#holders.clear();
    this.#outbox.flush();
  }
}
