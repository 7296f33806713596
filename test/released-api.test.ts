/**
 * What was written against a release goes on compiling: every exported value can stand where the released one stood,
 * and so can every type, both those that programs get and those that they make.
 */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { readReleases } from "../scripts/project.mjs";
import { commandsOf, contractOf } from "./released/outside.mjs";
import { FOLDERS, publicDeclarations, withoutNewCalls } from "./released/public-declarations.mjs";

const ROOT = dirname(import.meta.dirname);
const TSC = join(ROOT, "node_modules", "typescript-native", "bin", "tsc");

/** See `released/write-api.mjs`. */
interface Released {
  readonly files: Readonly<Record<string, string>>;
  readonly entries: Readonly<Record<string, Entry>>;
  readonly contract: readonly string[];
  readonly commands: Readonly<Record<string, readonly string[]>>;
}
interface Entry {
  readonly path: string;
  readonly values: readonly string[];
  readonly types: Readonly<Record<string, number>>;
}

/** Types that programs make and hand in: nothing new may be asked of them. */
const MADE_BY_PROGRAMS =
  /Options$|Init$|Deps$|Ports?$|^(FileSystem|FileHandle|Clock|Random|Transport|Logger|BatchOperation|StateMachine|Codec|ProcessTable|Interceptor)$/;

/** Its type contains itself by way of abstract-level's, which two copies of it cannot; test/level of the package has its calls. */
const INCOMPARABLE = new Set(["BitcaskLevel"]);

/** Classes whose constructors take what no program has: they are made by the packages. */
const MADE_BY_PACKAGES = new Set(["RaftGroup", "RunningNode", "Snapshot"]);

/** Statements that do not compile when a program could notice the difference. */
function comparison({ path, values, types }: Entry): string {
  const lines = [
    `import type * as Old from "./released/${path}";`,
    `import type * as New from "./today/${path}";`,
  ];
  for (const value of values) {
    if (INCOMPARABLE.has(value) || MADE_BY_PACKAGES.has(value)) continue;
    lines.push(`export const value_${value}: typeof Old.${value} = {} as typeof New.${value};`);
  }
  for (const [type, parameters] of Object.entries(types)) {
    if (INCOMPARABLE.has(type)) continue;
    const full = parameters === 0 ? type : `${type}<${Array(parameters).fill("any").join()}>`;
    lines.push(`export const got_${type}: Old.${full} = {} as New.${full};`);
    if (!MADE_BY_PROGRAMS.test(type)) continue;
    lines.push(`export const made_${type}: New.${full} = {} as Old.${full};`);
  }
  return lines.join("\n");
}

/** Links the packages as they are today, and what they import, into a folder. */
async function linkPackages(folder: string): Promise<void> {
  const modules = join(folder, "node_modules");
  const link = async (name: string, target: string): Promise<void> => {
    await mkdir(dirname(join(modules, name)), { recursive: true });
    if (!existsSync(join(modules, name))) await symlink(target, join(modules, name), "junction");
  };
  for (const path of FOLDERS) {
    const { name } = JSON.parse(await readFile(join(ROOT, path, "package.json"), "utf8"));
    await link(name, join(ROOT, path));
    const own = join(ROOT, path, "node_modules");
    for (const entry of await readdir(own)) {
      if (entry.startsWith(".")) continue;
      const names = entry.startsWith("@") ? await readdir(join(own, entry)) : [""];
      for (const part of names) await link(join(entry, part), join(own, entry, part));
    }
  }
}

/** Two copies of a class with protected members never match, so these are compared under another name. */
function withComparableMembers(text: string): string {
  return text.replaceAll(
    /^( +)protected ((?:(?:static|abstract|readonly|get|set) )*)/gm,
    "$1$2protected_",
  );
}

async function writeAll(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), withComparableMembers(text));
  }
}

async function read(release: string): Promise<Released> {
  const bytes = await readFile(join(import.meta.dirname, "released", `${release}.json.gz`));
  return JSON.parse(gunzipSync(bytes).toString()) as Released;
}

// These take most of the time, and are the same for each release.
const declarations = publicDeclarations(ROOT);
const today = commandsOf(ROOT);

describe.each(readReleases().map(({ commit }) => commit))(
  "compatibility with release %s:",
  (release) => {
    test("programs written for that release still compile", async () => {
      const { files, entries } = await read(release);
      const folder = await mkdtemp(join(tmpdir(), "titan-api-"));
      try {
        await linkPackages(folder);
        await writeAll(join(folder, "released"), files);
        await writeAll(join(folder, "today"), withoutNewCalls(declarations, files));
        for (const [at, entry] of Object.values(entries).entries()) {
          await writeFile(join(folder, `compare-${at}.ts`), comparison(entry));
        }
        const compilerOptions = {
          module: "nodenext",
          target: "esnext",
          strict: true,
          noEmit: true,
          skipLibCheck: true,
          types: ["node"],
        };
        await writeFile(join(folder, "package.json"), JSON.stringify({ type: "module" }));
        await writeFile(
          join(folder, "tsconfig.json"),
          JSON.stringify({ compilerOptions, include: ["compare-*.ts"] }),
        );
        const run = promisify(execFile)(process.execPath, [TSC, "-p", "."], { cwd: folder });
        const problems = await run.then(
          () => "",
          (error: { readonly stdout: string }) => error.stdout,
        );
        expect(problems).toBe("");
      } finally {
        await rm(folder, { recursive: true, force: true });
      }
    });

    test("every gRPC field and method of that release is unchanged", async () => {
      const { contract } = await read(release);
      expect(contract.length).toBeGreaterThan(100);
      expect(contractOf(ROOT)).toEqual(expect.arrayContaining([...contract]));
    });

    test("every flag, variable and subcommand of that release still exists", async () => {
      const { commands } = await read(release);
      for (const [line, words] of Object.entries(commands)) {
        expect(words.length).toBeGreaterThan(3);
        expect(today[line], line).toEqual(expect.arrayContaining([...words]));
      }
    });
  },
);
