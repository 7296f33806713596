/**
 * Every operation of a workload fails in turn, in every way that it can: with `TITAN_THOROUGH=1`
 * (`test:exhaustive`). Without it some of them do, each in one of its ways, another one for the next. Stores are
 * opened by the image of their index, and without one by hints and records.
 */
import { describe, expect, test } from "vitest";
import { IMAGE_NAME } from "../../src/files/format/image-format.js";
import type { InternalOptions } from "../../src/model/options.js";
import { type Fault, isChange, type Operation } from "../../src/testing/index.js";
import { FORMS } from "../crash/forms.js";
import { assertEqualsRebuild, TINY_DISK } from "../crash/index-modes.js";
import { Machine, TINY_FILES, TINY_IMAGED } from "../crash/machine.js";
import { conversionWorkload, fixedWorkload, type Step } from "../crash/workload.js";
import { FaultedRun } from "./faulted-run.js";

/** The ways in which an operation can fail. */
function faultsOf(operation: Operation): Fault[] {
  const fail = (code: string): Fault => ({ type: "error", code });
  const { kind, length = 0 } = operation;
  if (kind === "write") {
    return [
      fail("EIO"),
      { type: "error", code: "EIO", writtenBytes: length },
      { type: "error", code: "ENOSPC", writtenBytes: Math.floor(length / 2) },
    ];
  }
  if (kind === "sync") {
    return (["dropped", "marked-clean", "written"] as const).map(
      (pages): Fault => ({ type: "error", code: "EIO", pages }),
    );
  }
  if (kind === "create") return ["EIO", "ENOSPC", "EMFILE", "EACCES"].map(fail);
  if (kind === "open") return ["EIO", "EMFILE"].map(fail);
  return (isChange(operation) ? ["EIO", "ENOSPC"] : ["EIO"]).map(fail);
}

async function operationsOf({ options, steps }: Variant): Promise<Operation[]> {
  const machine = new Machine({ options });
  const operations: Operation[] = [];
  machine.fileSystem.onOperation = (operation) => operations.push(operation);
  const run = new FaultedRun(machine);
  await run.play(steps);
  expect(run.failures).toEqual([]);
  if (options.index === "disk") run.indexWork.assertAtLeast(2);
  return operations;
}

/** @returns the code that the caller saw first, or "unnoticed" */
async function playWith(
  { options, steps }: Variant,
  { number }: Operation,
  fault: Fault,
  stopsAtPoison: boolean,
): Promise<string> {
  const machine = new Machine({ options });
  machine.fileSystem.faults.add({ number, fault });
  const run = new FaultedRun(machine);
  await run.play(steps, stopsAtPoison);
  await checkReopened(machine, run, !stopsAtPoison);
  return run.failures[0]?.code ?? "unnoticed";
}

async function checkReopened(machine: Machine, run: FaultedRun, writes: boolean): Promise<void> {
  const { options } = machine;
  const db = await machine.open();
  await run.checkKeys(db, "after a reopen");
  if (db.stats().index !== undefined) await assertEqualsRebuild(db, machine);
  if (writes) {
    await db.put("a", "more", { sync: "always" });
    const operations = [{ type: "put", key: "a", value: "more" }] as const;
    run.history.applied({ isBatch: false, operations });
  }
  const disk = machine.fileSystem.snapshot().crash([]);
  machine.stop();
  const rebooted = await new Machine({ disk, options }).open();
  await run.checkKeys(rebooted, "after a reopen and a power cut");
  await rebooted.close();
}

const IS_THOROUGH = process.env["TITAN_THOROUGH"] === "1";

const isOfImage = ({ path }: Operation): boolean => path.includes(IMAGE_NAME);

interface Variant {
  readonly name: string;
  readonly options: InternalOptions;
  readonly steps: readonly Step[];
  /** Every nth operation fails, and all on an image. A prime, so that every kind has its turn. */
  readonly stride: number;
}

const FORM = FORMS[IS_THOROUGH ? "compressed and encrypted" : "plain"];
const DISK_VARIANTS: readonly Variant[] = [
  { name: "a disk index", options: { ...TINY_DISK, ...FORM }, steps: fixedWorkload(), stride: 13 },
  {
    name: "conversions",
    options: { ...TINY_FILES, memtableEntries: 2 },
    steps: conversionWorkload(),
    stride: 5,
  },
];
const VARIANTS: readonly Variant[] = [
  { name: "hints", options: TINY_FILES, steps: fixedWorkload(), stride: 7 },
  { name: "an image", options: { ...TINY_IMAGED, ...FORM }, steps: fixedWorkload(), stride: 7 },
  ...DISK_VARIANTS,
];

function faultsTried(operation: Operation, at: number): Fault[] {
  const faults = faultsOf(operation);
  if (IS_THOROUGH) return faults;
  const way = at % faults.length;
  return faults.slice(way, way + 1);
}

describe("a disk that fails once, at each operation in turn", () => {
  test.each(VARIANTS)(
    "a store with $name loses no acknowledged write, and every failure has a typed error",
    async (variant) => {
      const stride = IS_THOROUGH ? 1 : variant.stride;
      const operations = await operationsOf(variant);
      const tried = operations.filter((operation, at) => at % stride === 0 || isOfImage(operation));
      const seen = new Map<string, number>();
      let runs = 0;
      for (const [at, operation] of tried.entries()) {
        for (const fault of faultsTried(operation, at)) {
          const what = `${operation.number} ${operation.kind} ${operation.path}: ${JSON.stringify(fault)}`;
          let code: string;
          try {
            code = await playWith(variant, operation, fault, false);
            if (operation.kind === "sync") await playWith(variant, operation, fault, true);
          } catch (error) {
            throw new Error(`fault at ${what}: ${String(error)}`, { cause: error });
          }
          runs += 1;
          seen.set(code, (seen.get(code) ?? 0) + 1);
          // A failed sync of a data file is never silently ignored.
          if (operation.kind === "sync" && operation.path.endsWith(".data")) {
            expect(code, what).toBe("BITCASK_SYNC_FAILED");
          }
        }
      }
      const figures = [...seen].map(([code, count]) => `${count} ${code}`).sort();
      process.stdout.write(
        `${runs} faults at ${operations.length} operations: ${figures.join(", ")}\n`,
      );
      expect(runs).toBeGreaterThanOrEqual(tried.length);
      expect(tried.length).toBeGreaterThanOrEqual(operations.length / stride);
      expect(operations.filter(isOfImage).length > 20).toBe(variant.name === "an image");
    },
    900_000,
  );
});

test.each(DISK_VARIANTS)(
  "a store with $name loses no data, at whichever write the disk fills up",
  async (variant) => {
    const writes = (await operationsOf(variant)).filter(({ kind }) => kind === "write");
    const codes = new Set<string>();
    for (const { number, path } of writes) {
      const machine = new Machine({ options: variant.options });
      const { fileSystem } = machine;
      fileSystem.onOperation = (operation) => {
        if (operation.number === number)
          fileSystem.capacityBytes = fileSystem.snapshot().usedBytes() + 1;
      };
      const run = new FaultedRun(machine);
      try {
        await run.play(variant.steps);
        fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
        await checkReopened(machine, run, true);
      } catch (cause) {
        throw new Error(`full from operation ${number} on ${path}`, { cause });
      }
      for (const { code } of run.failures) codes.add(code);
    }
    expect([...codes]).toEqual(["BITCASK_DISK_FULL"]);
  },
);
