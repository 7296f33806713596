/** Keys as Latin-1 strings, one character per byte: they sort in byte order and can index a Map. */
import { asBuffer } from "../bytes.js";

export function toKeyText(key: Uint8Array): string {
  return asBuffer(key).toString("latin1");
}

export function fromKeyText(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}
