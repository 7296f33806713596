/** Changes to the manifest's record of a disk index. */
import type { DataFile } from "../../files/data-file.js";
import type { IndexedFile, IndexState, Manifest } from "../../files/format/manifest.js";

export function indexedFileOf({ id, liveBytes, minSequence }: DataFile): IndexedFile {
  return Number.isFinite(minSequence) ? { id, liveBytes, minSequence } : { id, liveBytes };
}

/**
 * `manifest` with a changed index state, if it has one. Files that `change` omits keep their counters
 * while they are listed: a merge may add its output during a flush.
 */
export function withIndexState(manifest: Manifest, change: Partial<IndexState>): Manifest {
  const { indexState } = manifest;
  if (indexState === undefined) return manifest;
  const known = [...indexState.files, ...(change.files ?? [])];
  const byId = new Map(known.map((file) => [file.id, file]));
  const files = manifest.files.flatMap(({ id }) => byId.get(id) ?? []);
  return { ...manifest, indexState: { ...indexState, ...change, files } };
}
