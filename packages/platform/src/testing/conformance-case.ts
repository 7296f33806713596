/** What the conformance suites share. They assert with `node:assert`, so any runner will do. */
import assert from "node:assert/strict";

/** Registers a test with a runner, such as vitest's or `node:test`'s `test`. */
export type RegisterTest = (title: string, body: () => Promise<void>) => unknown;

/** The `test` function of a runner, and a function that makes a fresh subject for each test. */
export interface Suite<Subject> {
  readonly test: RegisterTest;
  readonly open: () => Subject;
}

/** Asserts that a call fails with a POSIX code. */
export async function assertCode(
  code: string | RegExp,
  call: () => Promise<unknown>,
): Promise<void> {
  await assert.rejects(call, (error: unknown) => {
    assert.ok(error instanceof Error, "a failure is an Error");
    const found = "code" in error ? String(error.code) : "none";
    if (typeof code === "string") assert.equal(found, code);
    else assert.match(found, code);
    return true;
  });
}
