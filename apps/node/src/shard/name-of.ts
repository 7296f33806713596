/** Bytes as keys of a map: one character per byte, so that strings are equal exactly for equal bytes. */
export function nameOf(bytes: Uint8Array): string {
  if (bytes instanceof Buffer) return bytes.toString("latin1");
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
