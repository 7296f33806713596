/** The part of the console's API that concerns collections and queues. */
import type { Call } from "./call.js";

/** The collection or queue that a key belongs to. */
export interface Owner {
  readonly kind: "collection" | "queue";
  readonly name: string;
}

/** Names a collection or a queue. */
export interface OfOwner {
  keyspace: string;
  name: string;
}

export interface CollectionInfo {
  /** The field with the primary key. */
  readonly key: string;
  readonly indexes: readonly {
    readonly name: string;
    readonly fields: readonly string[];
    readonly unique: boolean;
    readonly state: "building" | "ready";
    readonly where?: object | undefined;
  }[];
  /** What to tell the user before a record is stored. */
  readonly writeNotice: string;
  /** Why no record can be changed, if so. */
  readonly writeRefusal: string | undefined;
}

/** Values are as the user typed them. A bound applies to the field after those in `equals`. */
export interface RecordFilter {
  /** The primary key, if absent. */
  index?: string | undefined;
  equals?: string[] | undefined;
  startsWith?: string | undefined;
  gte?: string | undefined;
  lte?: string | undefined;
}

/** A date or time is its text. An integer that a number would round has a tag. */
export type RecordKey = string | number | { readonly "#bigint": string };

export interface RecordRow {
  readonly key: RecordKey;
  /** The first fields by name, each as the beginning of its tagged JSON. */
  readonly fields: readonly (readonly [name: string, json: string])[];
}

export interface RecordEntry {
  /** Identifies the contents, for a conditional write. */
  readonly version: string;
  /** Tagged JSON, or empty if the record cannot be read. */
  readonly json: string;
  /** Why the record cannot be read. */
  readonly damage?: string | undefined;
}

/** After a conflict, `entry` is the present record, if there is one. */
interface RecordWrite {
  readonly applied: boolean;
  readonly entry?: RecordEntry | undefined;
}

export type JobState = "due" | "delayed" | "retrying" | "blocked" | "running";

/** The contents of a job. */
export interface JobText {
  readonly json: string;
  /** Whether `json` is only the beginning. */
  readonly isCut: boolean;
}

export interface JobRow extends JobText {
  readonly id: string;
  readonly key: string | undefined;
  readonly state: JobState;
  /** For a running job, the end of its lease. */
  readonly dueAtMs: number;
  readonly attempts: number;
}

export interface ScheduleRow extends JobText {
  readonly key: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly nextAtMs: number;
}

export interface DeadLetterRow extends JobText {
  readonly id: string;
  readonly key: string | undefined;
  /** Whether its key has been used again or cancelled. Its retry then needs `force`. */
  readonly isOutdated: boolean;
  readonly error: string;
  readonly attempts: number;
  readonly failedAtMs: number;
}

interface Paged {
  cursor?: string | undefined;
}

/** There is more if `cursor` is set. */
export interface Page<Row> extends Paged {
  readonly rows: readonly Row[];
  /** If a filter has ended its search before the page was full, the due time that it has reached. */
  readonly searchedToMs?: number | undefined;
}

/** False if the subject no longer exists, or is in another state. */
interface Done {
  readonly isDone: boolean;
}

export interface RecordApi {
  getCollection: Call<OfOwner, CollectionInfo>;
  /** `unreadable` has the records of this page that are not in `rows`. */
  listRecords: Call<
    OfOwner & Paged & { filter: RecordFilter; reverse?: boolean },
    Page<RecordRow> & { unreadable: readonly { key?: RecordKey | undefined; damage: string }[] }
  >;
  countRecords: Call<OfOwner & { filter: RecordFilter }, { count: number }>;
  getRecord: Call<OfOwner & { key: RecordKey }, { entry?: RecordEntry | undefined }>;
  /** Without `version` the record must not exist. Saving what is already stored counts as applied. */
  saveRecord: Call<
    OfOwner & { json: string; key?: RecordKey | undefined; version?: string | undefined },
    RecordWrite & { key: RecordKey }
  >;
  deleteRecord: Call<OfOwner & { key: RecordKey; version: string }, RecordWrite>;
}

export interface QueueApi {
  /** With `key`, it returns the one job that has it. */
  listJobs: Call<
    OfOwner & Paged & { state?: JobState | undefined; key?: string | undefined },
    Page<JobRow>
  >;
  listSchedules: Call<OfOwner & Paged, Page<ScheduleRow>>;
  listDeadLetters: Call<OfOwner & Paged, Page<DeadLetterRow>>;
  /** Reads the keys of all jobs. */
  countJobs: Call<
    OfOwner,
    { due: number; delayedOrRunning: number; dead: number; oldestWaitMs: number }
  >;
  removeJob: Call<OfOwner & { id: string; dueAtMs: number }, Done>;
  /** Unlike `removeJob`, this also applies to a running job. */
  cancelJob: Call<OfOwner & { key: string; id: string }, Done>;
  cancelSchedule: Call<OfOwner & { key: string }, Done>;
  retryDeadLetter: Call<OfOwner & { id: string; force?: boolean | undefined }, Done>;
  discardDeadLetter: Call<OfOwner & { id: string }, Done>;
  /** Retries one batch. Repeat it with `cursor` until none is returned. */
  retryDeadLetters: Call<OfOwner & Paged, Paged & { retried: number; outdated: number }>;
}
