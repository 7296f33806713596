import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readManual, readmesOf, testExamples } from "./support/manual-examples.js";
import { ROOT, Workshop } from "./support/readme-workshop.js";

const snippets = readManual(ROOT);
const workshop = new Workshop();

beforeAll(() => workshop.start());
afterAll(() => workshop.stop());

test("every published package has a README", () => {
  const missing = readmesOf(ROOT).filter((file) => !existsSync(join(ROOT, file)));
  expect(missing.filter((file) => !file.startsWith(join("apps", "bench")))).toEqual([]);
});

test("every fenced code block names a language that this test can run", () => {
  const passive = ["json", "proto", "yaml", "mermaid"];
  const unknown = snippets.filter(
    ({ language }) => !["ts", "js", "sh", "python", ...passive].includes(language),
  );
  expect(unknown.map(({ file, line, language }) => `${file}:${line} "${language}"`)).toEqual([]);
});

testExamples(workshop, snippets);
