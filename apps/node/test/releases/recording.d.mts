export interface Files {
  readonly files: Readonly<Record<string, string>>;
  readonly sizes?: Readonly<Record<string, number>>;
}

export interface Recording extends Files {
  readonly writtenAtMs: number;
}

interface Release {
  readonly version: string;
  readonly commit: string;
}

/** The rows of the version table in docs/operate/upgrade.md. */
export const RELEASES: readonly Release[];

/** Whether `version` is `first` or a later one. */
export function isFrom(version: string, first: string): boolean;

/** The recordings that a release must have. */
export function subjectsOf(release: Release): readonly string[];

export function releasesWith(subject: string): readonly Release[];

/** @param name the commit of the release, and the subject: `9f12b701c-cluster` */
export function recordingPath(name: string): string;

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows what its recording holds
export function readRecording<Content = Recording>(name: string): Content;

export function recordedPaths(folder: string): string[];

/** @throws if the recording exists, since none may ever change */
export function writeRecording(name: string, folder: string, facts: object): void;

export function unpackFiles(recording: Files, folder: string): void;
