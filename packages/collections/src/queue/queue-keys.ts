/**
 * The keys of a queue (docs/formats/queue.md):
 *
 *   ROOT#format                        the version of this format
 *   ROOT#job#DUE#ID#ATTEMPTS#TOKEN     a job that is due, delayed or running
 *   ROOT#dead#ID#TIME#ATTEMPTS         a dead letter
 *   ROOT#dead#ID#TIME#ATTEMPTS#error   its error
 *   ROOT#dead!key#ID                   its label, if its job had a key
 *   ROOT#dead!last#KEY                 the pointer to the dead letter of a key's last job
 *   ROOT#key#KEY                       the pointer to a keyed job that has not started
 *   ROOT#job!key#DUE#ID#0000#TOKEN     the label of that job
 *   ROOT#run#KEY                       the pointer to a keyed job that has started
 *   ROOT#job!run#DUE#ID#ATTEMPTS#TOKEN the label of that job
 *   ROOT#schedule#KEY                  a schedule
 *   ROOT#timer#DUE#KEY                 its next occurrence
 *   ROOT#plan#TIME#KEY                 when that was chosen
 *   ROOT#job!schedules                 a flag that says that there are schedules
 *
 * ROOT always has a hash tag, so each call of a worker concerns one shard. All fields have fixed widths,
 * so a job needs no further room in a quota when it moves.
 */
import type { Key } from "@titan/kv-common";
import type { QueuePorts } from "./ports.js";

export const FORMAT_VERSION = 1;
export const ERROR_SUFFIX = "#error";
export const JOB_ID: RegExp = /^[\da-f]{32}$/;
/** How many extra attempts a job can get (see `attempts.ts`), and so how many interruptions count. */
export const MAX_EXTRA_ATTEMPTS = 7;

const JOB_FIELDS = /^(?<time>\d{15})#(?<id>[\da-f]{32})#(?<attempts>\d{4})#[\da-f]{8}$/;
const TIMER_FIELDS = /^(?<time>\d{15})#(?<key>.+)$/s;
const DEAD_FIELDS = /^(?<id>[\da-f]{32})#(?<time>\d{15})#(?<attempts>\d{4})$/;
/**
 * When a worker writes a key, the first five digits of its token are this marker and the three
 * fields of the job's status. The other three are random.
 */
const MARKER = "e5";
const STATES = ["waiting", "shared", "alone", "running"] as const;
const COUNT = `[0-${MAX_EXTRA_ATTEMPTS}]`;
const MARKED_TOKEN = new RegExp(
  `#${MARKER}(?<state>[0-3])(?<interruptions>${COUNT})(?<extras>${COUNT})\\w{3}$`,
);

/**
 * The random digits in the ID of a keyed job begin with this mark, which tells a worker to look for a
 * label. A plain job that has it by chance only costs that read.
 */
const KEY_MARK = "6b6579";
const KEYED_JOB = new RegExp(`${KEY_MARK}\\w{10}#\\d{4}#\\w{8}$`);
const UNSTARTED_JOB = /#0000#\w{8}$/;
/** How the key of a successor ends while it is postponed behind the started job of its key. */
const BLOCKED_SUFFIX = "#0000#b10c4ed0";
/** In the pointer to a cancelled job, this stands for each `#`, so that it needs no more room. */
const CANCELLED_SEPARATOR = "!";
/** The ID of a schedule's job has its occurrence as the time, and this counter, which `add` skips. */
const OCCURRENCE_COUNTER = 0xfffff;

export interface KeyFields {
  readonly id: string;
  /** When a job is due, or when it became a dead letter. */
  readonly timeMs: number;
  /** How often the job has been claimed. */
  readonly attempts: number;
}

/** A time, and the key of its schedule. */
export interface TimerFields {
  readonly key: string;
  readonly timeMs: number;
}

export interface JobStatus {
  /**
   * A job is `waiting` for a retry, or `running`. In a last or extra attempt, the state says
   * instead whether the job runs `alone` or has `shared` its process with other jobs.
   */
  readonly state: (typeof STATES)[number];
  /** How many of the earlier attempts were interrupted. */
  readonly interruptions: number;
  /** How many attempts were extra ones, including a running one. */
  readonly extras: number;
}

export interface JobFields extends KeyFields, Omit<JobStatus, "state"> {
  /**
   * The state is undefined for a new job, and a stored key of any other job may lack it too.
   */
  readonly state: JobStatus["state"] | undefined;
}

export interface Pointer {
  /** Where the job is stored. */
  readonly jobKey: string;
  /** Whether the job was cancelled or replaced during an attempt, and so gets no further one. */
  readonly isCancelled: boolean;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * The time and sequence number of the last ID. They order the jobs that this process adds within
 * one millisecond, across all queue objects.
 */
let lastIdMs = 0;
let sequence = 0;

/** Bytes that are not UTF-8 become replacement characters. */
export function toText(stored: Key): string {
  return typeof stored === "string" ? stored : decoder.decode(stored);
}

export function toBytes(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Whether a job may have a label. */
export function hasKeyMark(jobKey: string): boolean {
  return KEYED_JOB.test(jobKey);
}

/** Whether a dead letter may have a label. */
export function isKeyedId(id: string): boolean {
  return id.startsWith(KEY_MARK, 16);
}

export function hasStarted(jobKey: string): boolean {
  return !UNSTARTED_JOB.test(jobKey);
}

export function isBlocked(jobKey: string): boolean {
  return jobKey.endsWith(BLOCKED_SUFFIX);
}

/** Whether a worker has a lease on the job. */
export function isRunning({ state, timeMs }: JobFields, nowMs: number): boolean {
  return state !== undefined && state !== "waiting" && timeMs > nowMs;
}

export function addedAtMs(id: string): number {
  return Number.parseInt(id.slice(0, 11), 16);
}

/** @returns undefined for a job that no schedule has added */
export function occurrenceOf(id: string): Date | undefined {
  if (Number.parseInt(id.slice(11, 16), 16) !== OCCURRENCE_COUNTER) return undefined;
  return new Date(addedAtMs(id));
}

export class QueueKeys {
  readonly root: string;
  readonly formatKey: string;
  readonly jobPrefix: string;
  readonly deadPrefix: string;
  /** It covers the labels, the flag and the jobs, which sort in this order. */
  readonly workPrefix: string;
  readonly labelPrefixes: readonly [unstarted: string, started: string];
  readonly schedulesFlag: string;
  readonly schedulePrefix: string;
  readonly timerPrefix: string;
  readonly planPrefix: string;
  readonly #ports: QueuePorts;

  constructor(name: string, ports: QueuePorts) {
    this.root = name.startsWith("{") ? `${name}~queue` : `${name}~queue{${name}}`;
    this.formatKey = `${this.root}#format`;
    this.jobPrefix = `${this.root}#job#`;
    this.deadPrefix = `${this.root}#dead#`;
    this.workPrefix = `${this.root}#job`;
    this.labelPrefixes = [`${this.workPrefix}!key#`, `${this.workPrefix}!run#`];
    this.schedulesFlag = `${this.workPrefix}!schedules`;
    this.schedulePrefix = `${this.root}#schedule#`;
    this.timerPrefix = `${this.root}#timer#`;
    this.planPrefix = `${this.root}#plan#`;
    this.#ports = ports;
  }

  newId(isKeyed = false): string {
    const nowMs = this.#nowMs();
    sequence = nowMs === lastIdMs ? (sequence + 1) % OCCURRENCE_COUNTER : 0;
    lastIdMs = nowMs;
    return this.#id(nowMs, sequence, isKeyed ? KEY_MARK : "");
  }

  /**
   * Builds a job's key. Its due time and random digits make it almost certainly unique, so a worker
   * that later finds this key knows that its own write was applied.
   */
  newJobKey(id: string, attempts: number, delayMs: number, status?: JobStatus): string {
    const due = digits(this.#nowMs() + Math.ceil(delayMs), 15);
    const head = status
      ? `${MARKER}${STATES.indexOf(status.state)}${status.interruptions}${status.extras}`
      : "";
    const token = head + this.#ports.randomToken().slice(head.length);
    return `${this.jobPrefix}${due}#${id}#${digits(attempts, 4)}#${token}`;
  }

  /** Builds the key of a schedule's job, which is due at its occurrence. */
  newOccurrenceKey(timeMs: number): string {
    const id = this.#id(timeMs, OCCURRENCE_COUNTER, "");
    return `${this.jobPrefix}${digits(timeMs, 15)}#${id}#0000#${this.#ports.randomToken()}`;
  }

  blockedJobKey(id: string, dueMs: number): string {
    return `${this.boundAt(this.jobPrefix, dueMs)}#${id}${BLOCKED_SUFFIX}`;
  }

  pointerKey(key: string): string {
    return `${this.root}#key#${key}`;
  }

  startedPointerKey(key: string): string {
    return `${this.root}#run#${key}`;
  }

  /** Returns the pointer of `key` that can lead to this job. */
  pointerKeyOf(jobKey: string, key: string): string {
    return hasStarted(jobKey) ? this.startedPointerKey(key) : this.pointerKey(key);
  }

  pointerTo({ jobKey, isCancelled }: Pointer): Uint8Array {
    const fields = jobKey.slice(this.jobPrefix.length);
    return toBytes(isCancelled ? fields.replaceAll("#", CANCELLED_SEPARATOR) : fields);
  }

  parsePointer(stored: Uint8Array): Pointer {
    const text = toText(stored);
    const fields = text.replaceAll(CANCELLED_SEPARATOR, "#");
    return { jobKey: this.jobPrefix + fields, isCancelled: fields !== text };
  }

  labelOf(jobKey: string): string {
    return this.labelPrefixes[hasStarted(jobKey) ? 1 : 0] + jobKey.slice(this.jobPrefix.length);
  }

  deadLabelOf(id: string): string {
    return `${this.root}#dead!key#${id}`;
  }

  deadPointerKey(key: string): string {
    return `${this.root}#dead!last#${key}`;
  }

  scheduleKey(key: string): string {
    return this.schedulePrefix + key;
  }

  timerKey(timeMs: number, key: string): string {
    return `${this.timerPrefix}${digits(timeMs, 15)}#${key}`;
  }

  planKey(timeMs: number, key: string): string {
    return `${this.planPrefix}${digits(timeMs, 15)}#${key}`;
  }

  newDeadKey(id: string, attempts: number): string {
    return `${this.deadPrefix}${id}#${digits(this.#nowMs(), 15)}#${digits(attempts, 4)}`;
  }

  /** The keys under `prefix` that are due now sort before this bound, and all others after it. */
  dueBound(prefix: string = this.jobPrefix): string {
    return this.boundAt(prefix, this.#nowMs() + 1);
  }

  /** The keys under `prefix` with a time before `timeMs` sort before this bound. */
  boundAt(prefix: string, timeMs: number): string {
    return prefix + digits(timeMs, 15);
  }

  /** @returns undefined for a key under `jobPrefix` that no queue wrote */
  parseJob(key: Key): JobFields | undefined {
    const text = toText(key).slice(this.jobPrefix.length);
    const fields = parseFields(JOB_FIELDS, text);
    if (fields === undefined) return undefined;
    const status = MARKED_TOKEN.exec(text)?.groups;
    const interruptions = Number(status?.["interruptions"]);
    const extras = Number(status?.["extras"]);
    // A fully random token can begin with the marker by chance. A real status always has fewer
    // interruptions than attempts, since only the next claim can find an attempt interrupted, and
    // each of its extra attempts replaces an interrupted one.
    if (status === undefined || interruptions >= fields.attempts || extras > interruptions) {
      return { ...fields, state: undefined, interruptions: 0, extras: 0 };
    }
    return { ...fields, state: STATES[Number(status["state"])], interruptions, extras };
  }

  /** @returns undefined for any other key under `deadPrefix`, such as that of an error */
  parseDead(key: Key): KeyFields | undefined {
    return parseFields(DEAD_FIELDS, toText(key).slice(this.deadPrefix.length));
  }

  /** @returns undefined for a key under `timerPrefix` that no queue wrote */
  parseTimer(timer: Key): TimerFields | undefined {
    return parseTimerFields(toText(timer).slice(this.timerPrefix.length));
  }

  /** @returns undefined for a key under `planPrefix` that no queue wrote */
  parsePlan(plan: Key): TimerFields | undefined {
    return parseTimerFields(toText(plan).slice(this.planPrefix.length));
  }

  #id(timeMs: number, counter: number, mark: string): string {
    const { randomToken } = this.#ports;
    const random = (randomToken() + randomToken()).slice(mark.length);
    return digits(timeMs, 11, 16) + digits(counter, 5, 16) + mark + random;
  }

  #nowMs(): number {
    return Math.floor(this.#ports.clock.wallMs());
  }
}

function digits(value: number, width: number, radix = 10): string {
  return value.toString(radix).padStart(width, "0");
}

function parseTimerFields(text: string): TimerFields | undefined {
  const { key, time } = TIMER_FIELDS.exec(text)?.groups ?? {};
  return key === undefined ? undefined : { key, timeMs: Number(time) };
}

function parseFields(pattern: RegExp, text: string): KeyFields | undefined {
  const { id, time, attempts } = pattern.exec(text)?.groups ?? {};
  return id === undefined ? undefined : { id, timeMs: Number(time), attempts: Number(attempts) };
}
