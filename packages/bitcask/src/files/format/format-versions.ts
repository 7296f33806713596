/**
 * The format versions that this release reads for each kind of file. It writes the newest. Each
 * kind is versioned separately, so that changing one does not affect the others. The oldest version
 * is never raised, because stores outlive releases.
 */
import { BitcaskError } from "../../model/errors.js";

export interface FormatVersions {
  readonly oldest: number;
  readonly newest: number;
}

/** The version of the header and the records of data files. */
export const FORMAT_VERSION = 1;
export const DATA_FILE_VERSIONS: FormatVersions = { oldest: 1, newest: FORMAT_VERSION };
/** A manifest is of version 1 unless the store has a disk index. */
export const MANIFEST_VERSIONS = { oldest: 1, newest: 2, memoryIndex: 1 } as const;
/** A backup is of version 1 unless the store's time does not fit its header. */
export const BACKUP_VERSIONS: FormatVersions = { oldest: 1, newest: 2 };

export function isReadable(version: number, { oldest, newest }: FormatVersions): boolean {
  return version >= oldest && version <= newest;
}

/** @param file undefined for a stream */
export function newerFormat(
  version: number,
  { newest }: FormatVersions,
  file: string | undefined,
): BitcaskError {
  return new BitcaskError({
    code: "BITCASK_NEWER_FORMAT",
    message:
      `${file ?? "the backup"} has format version ${version} or uses a feature unknown to this ` +
      `release, which reads up to version ${newest}; use a newer release of @titan/bitcask`,
    file,
  });
}
