/** The documented programs of the last release work with this build. They are read from its commit. */
import { cpSync, globSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { readReleases } from "../scripts/project.mjs";
import { buildRelease, canBuildRelease } from "./released/build-release.mjs";
import { EXCEPTIONS } from "./released/exceptions.js";
import { readExports, readShownExports } from "./released/shown-names.js";
import {
  compile,
  placeOf,
  readManual,
  readSnippets,
  run,
  testExamples,
} from "./support/manual-examples.js";
import type { Snippet } from "./support/readme-snippets.js";
import { ROOT, Workshop } from "./support/readme-workshop.js";
import { followTutorial, TUTORIAL } from "./support/tutorial.js";

/** The examples, without the frameworks and the adapters. */
const EXAMPLE = /^examples\/(package\.json|((cafe|conduit)\/)?[\w-]+\.ts)$/;

/** Applies the upgrade steps of a snippet's exceptions. */
function upgraded(snippet: Snippet): Snippet {
  const exceptions = EXCEPTIONS.filter(({ place }) => place === placeOf(snippet));
  let { code, output } = snippet;
  for (const [before, after] of exceptions.flatMap(({ edits }) => edits)) {
    expect(code + (output ?? ""), placeOf(snippet)).toContain(before);
    code = code.replaceAll(before, after);
    output = output?.replaceAll(before, after);
  }
  return { ...snippet, code, output };
}

function isInReleaseNotes(quotation: string): boolean {
  return globSync([".changeset/*.md", "{apps,packages}/*/CHANGELOG.md"], { cwd: ROOT }).some(
    (file) => readFileSync(join(ROOT, file), "utf8").replaceAll(/\s+/g, " ").includes(quotation),
  );
}

function textOf(snippets: readonly Snippet[]): unknown[] {
  return snippets.map(({ code, output }) => [code, output]);
}

function testRelease({ folder, files }: { folder: string; files: string[] }): void {
  const tutorial = readSnippets(folder, TUTORIAL);
  const manual = [...readManual(folder), ...readSnippets(folder, "docs/recipes.md")];
  const callers = readSnippets(ROOT, "test/released/examples.md");

  /** Starts a workshop for these snippets, with the release's examples if they call them. */
  async function start(workshop: Workshop, snippets: readonly Snippet[]): Promise<void> {
    await workshop.start();
    if (!snippets.some((one) => callers.includes(one))) return;
    for (const file of files.filter((one) => EXAMPLE.test(one)))
      cpSync(join(folder, file), join(workshop.directory, file));
    for (const name of ["node_modules/hono", "node_modules/@hono"])
      symlinkSync(join(ROOT, "examples", name), join(workshop.directory, name));
  }

  describe.each([
    ["the manual", manual],
    ["the examples", callers],
  ])("%s", (_, snippets) => {
    const workshop = new Workshop();
    beforeAll(() => start(workshop, snippets));
    afterAll(() => workshop.stop());
    testExamples(workshop, snippets.map(upgraded));
  });

  // An unchanged tutorial has already run, in tutorial.long.test.ts.
  if (!isDeepStrictEqual(textOf(tutorial), textOf(readSnippets(ROOT, TUTORIAL)))) {
    test("the tutorial prints the output that it shows", () => followTutorial(tutorial));
  }

  test("every name that the manual or the examples show is still exported", () => {
    const shown = readShownExports(folder, files);
    expect(shown).toContainEqual(["@titan/bitcask", "KeyValueStore"]);
    const exported = new Set(readExports(ROOT, "types").map(String));
    expect(shown.filter((one) => !exported.has(String(one)))).toEqual([]);
  });

  test.each(EXCEPTIONS)("$place fails without the step $step", async ({ place, step, error }) => {
    expect(isInReleaseNotes(step), "a changeset or changelog has the step").toBe(true);
    const snippet = [...manual, ...callers].find((one) => placeOf(one) === place);
    if (snippet === undefined) throw new Error(`the release has no example at ${place}`);
    const workshop = new Workshop();
    onTestFinished(() => workshop.stop());
    await start(workshop, [snippet]);
    expect(() => {
      compile(workshop, [snippet]);
      run(workshop, snippet);
    }, "remove an exception that is no longer needed").toThrow(error);
  });
}

const { version = "", commit = "" } = readReleases().at(-1) ?? {};
if (canBuildRelease(commit))
  describe(`release ${version}`, () => testRelease(buildRelease(commit)));
else test.skip(`release ${version}`);
