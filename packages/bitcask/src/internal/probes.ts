import type { Probed } from "@titan/kv-common";
import { type Bitcask, changesOf } from "../api/bitcask.js";
import type { KeyProbeRequest } from "../engine/read/key-probes.js";

/** Answers a probe of a selection from the current state, unless that would block for long. */
export function probeIndex(
  db: Bitcask,
  probe: KeyProbeRequest,
  reverse: boolean,
): Probed | undefined {
  return changesOf(db).readable().scans.probe(probe, reverse);
}
