/** Runs tape tests in this process, and returns their TAP results as objects. */
import { once } from "node:events";
import { createRequire } from "node:module";

/** One line of TAP: an assertion. */
export interface TapAssertion {
  readonly name: string;
  readonly ok: boolean;
  /** Whether tape marked the assertion as `skip` or `todo`. */
  readonly isSkipped: boolean;
  /** The test that it belongs to. */
  readonly test: string;
  readonly expected: unknown;
  readonly actual: unknown;
  readonly error: unknown;
}

export interface TapReport {
  /** Titles of tests, in order. */
  readonly tests: readonly string[];
  readonly assertions: readonly TapAssertion[];
}

interface TapeRow {
  readonly type: "test" | "assert" | "end";
  readonly id: number;
  readonly name: string;
  readonly test: number;
  readonly ok: boolean;
  readonly skip?: unknown;
  readonly todo?: unknown;
  readonly expected: unknown;
  readonly actual: unknown;
  readonly error: unknown;
}

/** The `test` function of a separate tape harness. tape has no type declarations. */
export type TapeTest = (
  title: string,
  body: (t: { teardown(work: () => unknown): void }) => unknown,
) => void;

interface TapeHarness extends TapeTest {
  createStream(options: { objectMode: true }): NodeJS.ReadableStream;
}

interface Tape {
  createHarness(): TapeHarness;
}

const require = createRequire(import.meta.url);

/** @param register adds tests to the given `test`; they run one after the other */
export async function runTape(register: (test: TapeTest) => void): Promise<TapReport> {
  const harness = (require("tape") as Tape).createHarness();
  const stream = harness.createStream({ objectMode: true });
  register(harness);
  const titles = new Map<number, string>();
  const assertions: TapAssertion[] = [];
  // This is a legacy stream, which emits events and cannot be iterated.
  stream.on("data", (row: TapeRow) => {
    if (row.type === "test") titles.set(row.id, row.name);
    if (row.type !== "assert") return;
    const { name, ok, expected, actual, error } = row;
    const isSkipped = Boolean(row.skip) || Boolean(row.todo);
    const test = titles.get(row.test) ?? "";
    assertions.push({ name, ok, isSkipped, test, expected, actual, error });
  });
  // tape's deepEqual detects types by catching exceptions, whose stack traces dominate its time.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  await once(stream, "end").finally(() => {
    Error.stackTraceLimit = stackTraceLimit;
  });
  return { tests: [...titles.values()], assertions };
}
