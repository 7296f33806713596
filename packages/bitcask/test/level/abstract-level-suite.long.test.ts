/**
 * abstract-level's own test suite, from the installed package, unmodified. It runs everything twice:
 * on the database and on a sublevel of it.
 *
 * Left out by the suite itself, as `supports` tells it to:
 * - iterator-no-snapshot-test: is for databases whose iterators show later writes.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BitcaskLevel } from "../../src/level/index.js";
import { MemoryFileSystem } from "../../src/testing/index.js";
import { INDEX_MODES } from "../crash/index-modes.js";
import { FlushedStores } from "./flushed-stores.js";
import { runTape, type TapeTest, type TapReport } from "./tape-run.js";

interface SuiteOptions {
  readonly test: TapeTest;
  readonly factory: (options?: object) => object;
}

const require = createRequire(import.meta.url);
const suite = require("abstract-level/test") as (options: SuiteOptions) => void;

/** Every nth database is on the real disk, and the others are in memory. */
const REAL_DISK_STRIDE = process.env["TITAN_THOROUGH"] === "1" ? 1 : 11;

const folder = mkdtempSync(join(tmpdir(), "titan-level-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe.each(INDEX_MODES)("with a %s index", (index) => {
  const stores = new FlushedStores();
  let report: TapReport;

  beforeAll(async () => {
    using _ = stores.intercept(index);
    let databases = 0;
    // The suite checks the options that hooks receive, so these are added afterwards.
    class Subject extends BitcaskLevel<unknown, unknown> {
      readonly #ports =
        databases++ % REAL_DISK_STRIDE === 0 ? {} : { fileSystem: new MemoryFileSystem() };

      protected override _open(options: Record<string, unknown>): Promise<void> {
        return super._open({ ...options, index, ports: this.#ports });
      }
    }
    const factory: SuiteOptions["factory"] = (options) =>
      new Subject(join(folder, `${index}-${databases}`), options);
    report = await runTape((test) => suite({ test: stores.observe(test), factory }));
  });

  test("every assertion of abstract-level's suite holds", () => {
    const failed = report.assertions.filter(({ ok }) => !ok);
    expect(failed).toEqual([]);
  });

  test("no test of abstract-level's suite is skipped", () => {
    expect(report.assertions.filter(({ isSkipped }) => isSkipped)).toEqual([]);
  });

  test("all tests of abstract-level's suite have run", () => {
    // Those of abstract-level 3.1.1. A release that brings more, or a database that suddenly claims
    // less in `supports`, must be looked at.
    expect(report.tests.length).toBe(1509);
    expect(report.assertions.length).toBe(5168);
  });

  if (index === "memory") return;

  test("each test of abstract-level's suite that changes a key triggers a flush and a compaction", () => {
    const writers = stores.tests.filter(({ changes }) => changes > 0);
    expect(stores.tests.length).toBe(report.tests.length);
    expect(
      writers.filter(
        ({ entriesFlushed, compactions }) => entriesFlushed === 0 || compactions === 0,
      ),
    ).toEqual([]);
    // The others write nothing, or only delete absent keys.
    expect(writers.length).toBe(610);
  });
});
