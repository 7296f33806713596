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

interface Named {
  readonly name: string;
}

/**
 * Finds the progress keyspace of an unfinished restore, other than a copy into one of `ignored`.
 * By default it ignores all copies, and so finds the one restore into an empty cluster.
 */
export function findUnfinished(
  keyspaces: readonly Named[],
  ignored: readonly Named[] = keyspaces,
): string | undefined {
  const ofIgnored = new Set(ignored.map(({ name }) => progressKeyspaceOfCopy(name)));
  return keyspaces.find(({ name }) => PROGRESS_KEYSPACE.test(name) && !ofIgnored.has(name))?.name;
}

/** Finds the progress keyspace of an unfinished restore that may concern the keyspaces of a backup. */
export function findUnfinishedIn(
  keyspaces: readonly Named[],
  selected: readonly Named[],
): string | undefined {
  const names = new Set(selected.map(({ name }) => name));
  const others = keyspaces.filter(({ name }) => !names.has(name));
  return findUnfinished(keyspaces, others);
}
