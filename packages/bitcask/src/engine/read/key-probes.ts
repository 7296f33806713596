/** Answers the probes of a selection (see `selection.ts` in kv-common) from the index alone. */
import { type Probe, type Probed, toLatin1 } from "@titan/kv-common";
import type { IndexCursor, KeyIndex } from "../../index/key-index.js";
import { MAX_KEY_BYTES } from "../../index/keys/key-probe.js";
import { type KeyWords, latin1OfWords } from "../../index/keys/key-words.js";
import type { FrozenView } from "./scan.js";

export type KeyProbeRequest = Omit<Probe, "shard">;

const NOT_ASCII = /[\x80-\xff]/;
/** A probe gives up after this many steps over the deleted keys of a disk index. */
const MAX_SKIPS = 16;

/** @returns undefined if the answer would block for long, so that the caller has to scan instead */
export function probeKeys(
  keydir: KeyIndex,
  view: FrozenView,
  probe: KeyProbeRequest,
  reverse: boolean,
): Probed | undefined {
  const { head, from, to, limit, passes } = probe;
  if (head.length + Math.max(from.length, to.length) > MAX_KEY_BYTES) return undefined;
  const { snapshot } = view;
  const cursor = keydir.cursor(
    keydir.persistent === undefined
      ? { part: probe, reverse, snapshot, time: view, expected: 1 }
      : { gte: keyOfName(head + from), lt: keyOfName(head + to), reverse, snapshot, time: view },
  );
  try {
    if (cursor.pass === undefined) return walk(cursor, probe);
    const tails: string[] = [];
    const list = (key: KeyWords): void => void tails.push(latin1OfWords(key, head.length));
    const count = cursor.pass(limit, passes ? undefined : list);
    if (passes && count === limit) tails.push(tailAt(cursor, head));
    return { count, tails };
  } finally {
    cursor.close();
  }
}

/** The key that a name stands for. */
export function keyOfName(name: string): string | Uint8Array {
  return NOT_ASCII.test(name) ? Buffer.from(name, "latin1") : name;
}

function walk(cursor: IndexCursor, { head, limit, passes }: KeyProbeRequest): Probed | undefined {
  const tails: string[] = [];
  let count = 0;
  for (let skips = 0; count < limit;) {
    if (cursor.prefetch?.() !== undefined || skips > MAX_SKIPS) return undefined;
    if (cursor.skip?.() === true) skips += 1;
    else if (!cursor.next()) break;
    else if (++count === limit || !passes) tails.push(tailAt(cursor, head));
  }
  return { count, tails };
}

function tailAt(cursor: IndexCursor, head: string): string {
  return (cursor.asciiKey?.() ?? toLatin1(cursor.key())).slice(head.length);
}
