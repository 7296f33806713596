/** Finds the open connections whose client certificate may no longer be valid. */
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";

interface Entry {
  readonly generation: number;
  readonly untilMs: number;
  readonly drain: () => void;
}

export class VerifiedConnections {
  readonly #wallMs: () => number;
  readonly #entries = new Set<Entry>();
  #generation = 0;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  /** Changes whenever a CA is removed. */
  get generation(): number {
    return this.#generation;
  }

  /** @param generation from before the handshake, during which a CA may have been removed */
  add(socket: TLSSocket, generation: number, drain: () => void): void {
    const entry = { generation, untilMs: this.#endOf(socket.getPeerCertificate(true)), drain };
    this.#entries.add(entry);
    socket.once("close", () => this.#entries.delete(entry));
  }

  /** Only a new handshake can tell for certain who depended on that CA, so all must make one. */
  noteRemovedAuthority(): void {
    this.#generation += 1;
  }

  drainOutdated(): void {
    const nowMs = this.#wallMs();
    for (const entry of this.#entries) {
      if (entry.generation === this.#generation && nowMs <= entry.untilMs) continue;
      this.#entries.delete(entry);
      entry.drain();
    }
  }

  #endOf(leaf: DetailedPeerCertificate): number {
    const chain = new Set([leaf]);
    for (const { issuerCertificate } of chain) chain.add(issuerCertificate ?? leaf);
    // An issuer that has expired already cannot be one that the handshake relied on.
    const nowMs = this.#wallMs();
    const ends = [...chain].map((one) => Date.parse(one.valid_to)).filter((end) => end >= nowMs);
    return Math.min(Date.parse(leaf.valid_to), ...ends);
  }
}
