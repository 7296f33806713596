/** Runs the examples of a manual, today's or the last release's, against this build. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type Snippet, snippetsOf } from "./readme-snippets.js";
import type { Workshop } from "./readme-workshop.js";

/** Lines that only make sense outside a test run; CI runs them in first-steps.mjs and install-check.mjs. */
const RUN_ELSEWHERE =
  /^(npm (start|test|init|install)\b|node \S+\/add\.mjs\b|TITAN=|mkdir \.\.\/|git clone\b|cd \w|titan-node\b)/;

const COMPILER_OPTIONS = {
  module: "NodeNext",
  target: "ES2022",
  lib: ["ES2023", "ESNext.Disposable"],
  rewriteRelativeImportExtensions: true,
  strict: true,
  types: ["node"],
};

/** The README of each package and app of a checkout, whether it exists or not. */
export function readmesOf(root: string): string[] {
  return ["packages", "apps"].flatMap((folder) =>
    readdirSync(join(root, folder)).map((name) => join(folder, name, "README.md")),
  );
}

export function readSnippets(root: string, page: string): Snippet[] {
  return snippetsOf(page, readFileSync(join(root, page), "utf8"));
}

/** The code blocks of the pages of a checkout whose examples need at most one node. */
export function readManual(root: string): Snippet[] {
  return [
    "README.md",
    "CONTRIBUTING.md",
    ...readmesOf(root),
    ...readdirSync(join(root, "docs/guide")).map((name) => `docs/guide/${name}`),
    "docs/raft/core.md",
    "docs/raft/guide.md",
    "docs/reference/grpc.md",
    "docs/reference/ring.md",
    "docs/operate/backup.md",
    "docs/operate/continuous-backup.md",
    "docs/operate/restore.md",
    "docs/operate/standby.md",
  ]
    .filter((page) => existsSync(join(root, page)))
    .flatMap((page) => readSnippets(root, page))
    .filter((snippet) => !(isProgram(snippet) && isOfPrivatePackage(root, snippet.file)));
}

/** Nobody installs a private package: its programs are fragments of tests, which run where they are. */
export function isOfPrivatePackage(root: string, page: string): boolean {
  const manifest = join(root, dirname(page), "package.json");
  if (dirname(page) === "." || !existsSync(manifest)) return false;
  return (JSON.parse(readFileSync(manifest, "utf8")) as { private?: boolean }).private === true;
}

export function placeOf({ file, line }: Snippet): string {
  return `${file}:${line}`;
}

function isProgram({ language }: Snippet): boolean {
  return language === "ts" || language === "js";
}

function fileFor(snippet: Snippet): string {
  const isCommonJs = snippet.language === "js" && snippet.code.includes("require(");
  const extension = isCommonJs ? "cjs" : snippet.language === "ts" ? "mts" : "mjs";
  return `${placeOf(snippet).replaceAll(/\W+/g, "-")}.${extension}`;
}

function scriptOf({ code }: Snippet): string {
  const lines = code.replaceAll("node_modules/.bin/", "").split("\n");
  return lines.filter((line) => !RUN_ELSEWHERE.test(line)).join("\n");
}

/** Writes the programs into the workshop, and compiles all its TypeScript under strict options. */
export function compile(workshop: Workshop, snippets: readonly Snippet[]): void {
  const write = (name: string, text: string) => writeFileSync(join(workshop.directory, name), text);
  for (const snippet of snippets.filter(isProgram))
    write(fileFor(snippet), workshop.adapt(snippet.code));
  if (!snippets.some(({ language }) => language === "ts")) return;
  const include = ["*.mts", "examples"];
  write("tsconfig.json", JSON.stringify({ compilerOptions: COMPILER_OPTIONS, include }));
  expect(workshop.run("tsc", ["-p", "."])).toBe("");
}

/** Runs a script or a compiled program, and compares its output with the documented one. */
export function run(workshop: Workshop, snippet: Snippet): void {
  const printed = isProgram(snippet)
    ? workshop.run(process.execPath, [fileFor(snippet).replace(/\.mts$/, ".mjs")])
    : snippet.language === "sh"
      ? workshop.run("bash", ["-euo", "pipefail", "-c", workshop.adapt(scriptOf(snippet))])
      : workshop.run("python3", ["-c", workshop.adapt(snippet.code)]);
  if (snippet.output !== undefined) expect(printed).toBe(snippet.output);
}

/** Declares the tests of these snippets. They share the workshop's files and node, in this order. */
export function testExamples(workshop: Workshop, snippets: readonly Snippet[]): void {
  const written = (language: string) => snippets.filter((one) => one.language === language);
  const commands = written("sh").filter((snippet) => scriptOf(snippet).trim() !== "");

  test("all TypeScript programs type-check under strict options", () =>
    compile(workshop, snippets));

  for (const snippet of [...snippets.filter(isProgram), ...commands, ...written("python")]) {
    test(`${placeOf(snippet)} runs`, () => run(workshop, snippet));
  }
}
