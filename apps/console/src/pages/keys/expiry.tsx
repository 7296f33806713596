/** The choice of a key's expiry in the editor. */
import type { Signal } from "@preact/signals";
import type { VNode } from "preact";
import type { RequestOf } from "../../model/api.js";
import { DURATION, exactQuantity, parseQuantity } from "../../model/quantities.js";
import { required, Select, TextField } from "../../ui/fields.js";
import { keyspaceNamed } from "./place.js";
import type { Snapshot } from "./snapshot.js";

/** After a conflict, `keep` is the current expiry and `opened` the one that the user saw before. */
export type Expiry = "keep" | "opened" | "default" | "never" | "custom";
type ExpiryRequest = Pick<RequestOf<"put">, "ttlMs" | "skipDefaultTtl">;

/** Two readings of one expiry differ by the time that their calls took. */
const TOLERANCE_MS = 2000;
const NEVER = { ttlMs: 0, skipDefaultTtl: true };

export function toExpiryRequest(
  expiry: Expiry,
  ttl: string,
  opened: Snapshot | undefined,
): ExpiryRequest {
  switch (expiry) {
    case "keep":
      return {};
    case "opened":
      return remainingMs(opened) === 0 ? NEVER : { ttlMs: unexpiredMs(opened) };
    case "default":
      return { ttlMs: 0 };
    case "never":
      return NEVER;
    case "custom":
      return { ttlMs: parseQuantity(required(ttl.trim(), "a TTL"), DURATION, "The TTL") };
  }
}

/** 0 if the key does not expire. */
export function remainingMs(seen: Snapshot | undefined): number {
  if (seen?.entry?.ttlMs === undefined) return 0;
  return Math.max(1, seen.entry.ttlMs - (Date.now() - seen.readAtMs));
}

export function unexpiredMs(seen: Snapshot | undefined): number {
  const ttlMs = remainingMs(seen);
  if (ttlMs === 1) throw new RangeError("That expiry has passed. Choose another.");
  return ttlMs;
}

/** Whether `current` has the expiry that the request gives to `seen`, if sent after `sinceMs`. */
export function hasExpiryOf(
  request: RequestOf<"put">,
  { seen, current, sinceMs }: { seen: Snapshot | undefined; current: Snapshot; sinceMs: number },
): boolean {
  const isKept = request.ttlMs === undefined;
  const defaultTtlMs = request.skipDefaultTtl ? 0 : keyspaceNamed(request.keyspace)?.defaultTtlMs;
  const wantedMs = isKept ? remainingMs(seen) : request.ttlMs || (defaultTtlMs ?? 0);
  const actualMs = remainingMs(current);
  if (wantedMs === 0 || actualMs === 0) return wantedMs === actualMs;
  const elapsedMs = isKept ? 0 : Date.now() - sinceMs;
  return actualMs <= wantedMs + TOLERANCE_MS && actualMs >= wantedMs - elapsedMs - TOLERANCE_MS;
}

interface ExpiryProps {
  keyspace: string;
  expiry: Signal<Expiry>;
  ttl: Signal<string>;
  canKeep: boolean;
  hasConflict: boolean;
}

export function ExpiryFields({ keyspace, expiry, ttl, canKeep, hasConflict }: ExpiryProps): VNode {
  const { defaultTtlMs = 0, quorum } = keyspaceNamed(keyspace) ?? {};
  const defaultTtl = exactQuantity(defaultTtlMs, DURATION);
  const names = {
    ...(canKeep && { keep: hasConflict ? "The current expiry" : "Unchanged" }),
    ...(hasConflict && !quorum && { opened: "The expiry that you saw" }),
    default: defaultTtl === "" ? "Never" : `Keyspace default (${defaultTtl})`,
    // A quorum keyspace applies its default to every write.
    ...(defaultTtl !== "" && !quorum && { never: "Never" }),
    custom: "After a TTL",
  };
  return (
    <div class="pair">
      <Select
        label="Expiry"
        names={names}
        value={expiry.value}
        onChange={(chosen) => (expiry.value = chosen as Expiry)}
      />
      {expiry.value === "custom" && (
        <TextField label="TTL" value={ttl} placeholder="30s, 5m, 1h30m or 7d" />
      )}
    </div>
  );
}
