/** Reads the labels of keyed jobs (see `keyed-jobs.ts`), and removes those that have lost their job. */
import { COLLECTION, type RunOptions } from "@titan/kv-common";
import type { QueueContext } from "./queue-context.js";
import { hasKeyMark, type QueueKeys, toText } from "./queue-keys.js";

const LABELS_PER_SWEEP = 64;

const labelDecoder = new TextDecoder("utf-8", { ignoreBOM: true });

export type GetMany = (wanted: string[]) => Promise<readonly (Uint8Array | undefined)[]>;

/** Returns the caller's key in a label. Unlike `toText`, this keeps a byte order mark at its start. */
export function keyIn(label: Uint8Array): string {
  return labelDecoder.decode(label);
}

/** @returns by the stored key of each job that has a label, the caller's key in it */
export async function readLabels(
  keys: QueueKeys,
  jobKeys: readonly string[],
  getMany: GetMany,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const marked = jobKeys.filter(hasKeyMark);
  if (marked.length === 0) return found;
  const labels = await getMany(marked.map((jobKey) => keys.labelOf(jobKey)));
  for (const [at, jobKey] of marked.entries()) {
    const label = labels[at];
    if (label !== undefined) found.set(jobKey, keyIn(label));
  }
  return found;
}

/**
 * Looks at the first labels of jobs that are due, and frees the keys of those that are gone.
 * @param first the first key under `workPrefix`
 * @returns whether it has freed any, in which case there may be more
 */
export async function removeStaleLabels(
  { store, keys }: QueueContext,
  first: string,
  signal: AbortSignal,
): Promise<boolean> {
  const jobKeys: string[] = [];
  for (const prefix of keys.labelPrefixes) {
    const lt = keys.dueBound(prefix);
    if (first >= lt) continue;
    for await (const label of store.keys({ prefix, lt, limit: LABELS_PER_SWEEP, signal })) {
      jobKeys.push(keys.jobPrefix + toText(label).slice(prefix.length));
    }
  }
  // A transaction that read the keys of waiting jobs would compete with their claims.
  const exists = await Promise.all(jobKeys.map(async (key) => store.has(key, { signal })));
  const stale = jobKeys.filter((_, at) => !exists[at]);
  if (stale.length === 0) return false;
  const call: RunOptions = { signal, [COLLECTION]: `${keys.root}#work` };
  return store.transaction(async (tx) => {
    const labels = await readLabels(keys, stale, (wanted) => tx.getMany(wanted));
    const pointerKeys = Array.from(labels, ([jobKey, key]) => keys.pointerKeyOf(jobKey, key));
    const pointers = await tx.getMany(pointerKeys);
    for (const [at, jobKey] of [...labels.keys()].entries()) {
      const pointer = pointers[at];
      tx.delete(keys.labelOf(jobKey));
      if (pointer && keys.parsePointer(pointer).jobKey === jobKey)
        tx.delete(pointerKeys[at] as string);
    }
    return labels.size > 0;
  }, call);
}
