/** What the checks read of a running node's `Quorum` and `QuorumRepair`. */
import type { Versioned } from "@titan/versions";

export type QuorumRecord = Versioned<{ readonly value: Uint8Array }>;

export interface QuorumInternals {
  readonly quorum: {
    readonly stats: Readonly<Record<string, number>>;
    readonly hints: { readonly count: number };
    readonly placement: { of(key: Uint8Array): { readonly holders: readonly number[] } };
    readonly parts: {
      readonly self: number;
      readonly map: { readonly current: { readonly quorumFence?: number } };
      readonly calls: PeerCalls;
    };
    readonly store: {
      readonly isOpen: boolean;
      keys(from: Uint8Array, to: undefined, limit: number): Uint8Array[];
      get(key: Uint8Array): QuorumRecord | undefined;
      onChange(
        listener: (key: Uint8Array, before?: QuorumRecord, after?: QuorumRecord) => void,
      ): void;
    };
  };
  readonly repair: { readonly stats: Readonly<Record<string, number>> };
}

/** The token and the keyspace number. */
const KEY_HEADER_BYTES = 10;

export function userKeyOf(recordKey: Uint8Array): string {
  return Buffer.from(recordKey).toString("utf8", KEY_HEADER_BYTES);
}

/** Equal records have equal descriptions. */
export function describeRecord(record: QuorumRecord | undefined): string {
  if (record === undefined) return "nothing";
  const context = [...record.context].map((entry) => entry.join(":")).sort();
  const siblings = record.siblings.map(
    ({ dot, value }) => `${dot.actor}:${dot.counter}=${Buffer.from(value.value).toString()}`,
  );
  return `{${context.join(" ")}} [${siblings.join(" ")}]`;
}

interface Codec {
  encode(value: unknown): Uint8Array;
  decode(body: Uint8Array): unknown;
}

export interface PeerCalls {
  call(
    to: number,
    method: { readonly name: string; readonly request: Codec; readonly answer: Codec },
    request: unknown,
    scope: object,
  ): Promise<unknown>;
}
