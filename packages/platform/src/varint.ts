/**
 * Unsigned LEB128 of safe integers: 1 to 8 bytes. It uses no Node.js API, because Raft's core also
 * runs in browsers.
 */

export function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) bytes += 1;
  return bytes;
}

/** @returns the offset after the number */
export function writeVarint(bytes: Uint8Array | number[], from: number, value: number): number {
  let at = from;
  let rest = value;
  for (; rest >= 2 ** 31; rest = Math.floor(rest / 128)) bytes[at++] = (rest % 128) + 128;
  for (; rest >= 128; rest >>>= 7) bytes[at++] = (rest & 127) | 128;
  bytes[at] = rest;
  return at + 1;
}

/** @returns `undefined` if the number is too large */
export function readVarint(source: { u8(): number }): number | undefined {
  let value = source.u8();
  if (value < 128) return value;
  value -= 128;
  for (let scale = 128; scale <= 2 ** 49; scale *= 128) {
    const byte = source.u8();
    value += (byte & 127) * scale;
    if (byte < 128) return Number.isSafeInteger(value) ? value : undefined;
  }
  return undefined;
}
