import { checkOptions } from "@titan/platform";
import { keyBytes } from "../bytes.js";
import { toExpiry, toSyncMode, WRITE_OPTIONS } from "../call-arguments.js";
import type { WriteOptions } from "../options.js";
import type { LatestState } from "./latest-state.js";
import type { Key } from "./requests.js";

/**
 * Writes the key's value again with another expiry, because the expiry is part of the record.
 * @param ttlMs `undefined` removes the expiry
 * @returns whether the key exists
 */
export function setExpiry(
  state: LatestState,
  givenKey: Key,
  ttlMs: number | undefined,
  options: WriteOptions | undefined,
): Promise<boolean> {
  const { time, options: settings } = state.store;
  const key = keyBytes(givenKey, settings.maxKeyBytes);
  checkOptions(options, WRITE_OPTIONS, ttlMs === undefined ? "persist()" : "expire()");
  const expiresAt = toExpiry({ ttlMs }, time);
  return state.change(key.length, toSyncMode(options, settings.sync), () => {
    const old = state.find(key);
    if (old === undefined) return { records: [], result: false };
    return { records: [{ key, value: old.read(), expiresAt }], result: true };
  });
}
