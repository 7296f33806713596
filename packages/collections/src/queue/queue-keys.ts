/**
 * The keys of a queue (docs/formats/queue.md):
 *
 *   ROOT#format                        the version of this format
 *   ROOT#job#DUE#ID#ATTEMPTS#TOKEN     a job that is due, delayed or running
 *   ROOT#dead#ID#TIME#ATTEMPTS         a dead letter
 *   ROOT#dead#ID#TIME#ATTEMPTS#error   its error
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

export interface KeyFields {
  readonly id: string;
  /** When a job is due, or when it became a dead letter. */
  readonly timeMs: number;
  /** How often the job has been claimed. */
  readonly attempts: number;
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
   * The state is undefined for a new job, and for one whose key was last written by release 0.5.0.
   */
  readonly state: JobStatus["state"] | undefined;
}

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

export class QueueKeys {
  readonly root: string;
  readonly formatKey: string;
  readonly jobPrefix: string;
  readonly deadPrefix: string;
  readonly #ports: QueuePorts;

  constructor(name: string, ports: QueuePorts) {
    this.root = name.startsWith("{") ? `${name}~queue` : `${name}~queue{${name}}`;
    this.formatKey = `${this.root}#format`;
    this.jobPrefix = `${this.root}#job#`;
    this.deadPrefix = `${this.root}#dead#`;
    this.#ports = ports;
  }

  newId(): string {
    const { randomToken } = this.#ports;
    const nowMs = this.#nowMs();
    sequence = nowMs === lastIdMs ? (sequence + 1) % 16 ** 5 : 0;
    lastIdMs = nowMs;
    return digits(nowMs, 11, 16) + digits(sequence, 5, 16) + randomToken() + randomToken();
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

  newDeadKey(id: string, attempts: number): string {
    return `${this.deadPrefix}${id}#${digits(this.#nowMs(), 15)}#${digits(attempts, 4)}`;
  }

  /** The keys of the jobs that are due now sort before this bound, and all others after it. */
  dueBound(): string {
    return this.jobPrefix + digits(this.#nowMs() + 1, 15);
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

  #nowMs(): number {
    return Math.floor(this.#ports.clock.wallMs());
  }
}

function digits(value: number, width: number, radix = 10): string {
  return value.toString(radix).padStart(width, "0");
}

function parseFields(pattern: RegExp, text: string): KeyFields | undefined {
  const { id, time, attempts } = pattern.exec(text)?.groups ?? {};
  return id === undefined ? undefined : { id, timeMs: Number(time), attempts: Number(attempts) };
}
