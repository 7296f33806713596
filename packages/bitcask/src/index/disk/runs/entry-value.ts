/**
 * Encodes the values of the entries in the disk index's blocks: a record's location, a tombstone, or a
 * pointer to another block. Each starts with a tag byte, which holds its size and two flags.
 */
import type { Location } from "../../key-index.js";

// This is an enum because the bundler inlines enums, but turns constants into variables that inner
// loops must load.
export const enum Tag {
  /** The bits of the tag that hold the size of the value, including the tag. */
  SizeMask = 63,
  Tombstone = 64,
  /** The value ends with an expiry time. */
  Expires = 128,
}

/** Each of the writers puts its value at the start of `view`. */
export function writeLocation(view: DataView, location: Location): void {
  view.setUint8(1, location.flags);
  let at = writeVarint(view, 2, location.sequence);
  at = writeVarint(view, at, location.fileId);
  at = writeVarint(view, at, location.position);
  finish(view, writeVarint(view, at, location.size), location.expiresAt);
}

export function writeTombstone(view: DataView, sequence: number): void {
  view.setUint8(0, Tag.Tombstone | writeVarint(view, 1, sequence));
}

/** Refers to a block. @param expiry the earliest in that block, or Infinity */
export function writePointer(view: DataView, offset: number, size: number, expiry: number): void {
  view.setInt32(1, offset, true);
  view.setInt32(5, size, true);
  finish(view, 9, Number.isFinite(expiry) ? expiry : 0);
}

export function pointerOffset(view: DataView, at: number): number {
  return view.getInt32(at + 1, true);
}

export function pointerSize(view: DataView, at: number): number {
  return view.getInt32(at + 5, true);
}

/** Returns the value's expiry, or Infinity if it has none. */
export function expiryOf(view: DataView, at: number): number {
  const tag = view.getUint8(at);
  return tag & Tag.Expires ? view.getFloat64(at + (tag & Tag.SizeMask) - 8, true) : Infinity;
}

/** @returns false for a tombstone, which sets only the sequence */
export function readLocation(view: DataView, at: number, out: Location): boolean {
  const tag = view.getUint8(at);
  varintAt = at + (tag & Tag.Tombstone ? 1 : 2);
  out.sequence = readVarint(view);
  if (tag & Tag.Tombstone) return false;
  out.flags = view.getUint8(at + 1);
  out.fileId = readVarint(view);
  out.position = readVarint(view);
  out.size = readVarint(view);
  out.expiresAt = tag & Tag.Expires ? view.getFloat64(varintAt, true) : 0;
  return true;
}

function finish(view: DataView, at: number, expiresAt: number): void {
  if (expiresAt !== 0) view.setFloat64(at, expiresAt, true);
  view.setUint8(0, expiresAt === 0 ? at : Tag.Expires | (at + 8));
}

function writeVarint(view: DataView, from: number, value: number): number {
  let at = from;
  let large = value;
  for (; large > 0x7fff_ffff; large = Math.floor(large / 128)) view.setUint8(at++, large | 128);
  let rest = large | 0;
  for (; rest > 127; rest >>= 7) view.setUint8(at++, rest | 128);
  view.setUint8(at, rest);
  return at + 1;
}

/** Where `readVarint` continues. */
let varintAt = 0;

function readVarint(view: DataView): number {
  let at = varintAt;
  let byte = view.getUint8(at++);
  let value = byte & 127;
  for (let scale = 1; byte > 127; value += (byte & 127) * scale) {
    scale *= 128;
    byte = view.getUint8(at++);
  }
  varintAt = at;
  return value;
}
