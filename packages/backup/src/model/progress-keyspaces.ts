/** The names of the keyspaces in which unfinished restores keep their progress. */

import { checksumOf } from "./manifest.js";
import { PROGRESS_KEYSPACE } from "./options.js";

export function progressKeyspaceOf(identity: object): string {
  return `titan-restore-${checksumOf(identity).slice(0, 16)}`;
}

/** The progress keyspace of a restore with `into`, which runs beside other restores. */
export function progressKeyspaceOfCopy(into: string): string {
  return progressKeyspaceOf({ into });
}

/** Finds the progress keyspace of a restore into an empty cluster, of which there is one at a time. */
export function findUnfinished(
  keyspaces: readonly { readonly name: string }[],
): string | undefined {
  const names = keyspaces.map(({ name }) => name);
  const all = names.filter((name) => PROGRESS_KEYSPACE.test(name));
  return all.find((progress) => !names.some((name) => progressKeyspaceOfCopy(name) === progress));
}
