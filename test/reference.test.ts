import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { chartSchema } from "./support/chart-values.js";
import { formatsPage } from "./support/format-versions.js";
import { cliPage, errorsPage, metricsPage, settingsPage } from "./support/reference-pages.js";

test.each([
  ["cli", cliPage, "### titan put"],
  ["errors", errorsPage, "| `CLIENT_TIMEOUT` |"],
  ["metrics", metricsPage, "| `titan_calls_total` | counter | method, code |"],
  ["settings", settingsPage, "`TITAN_MAX_VALUE_BYTES` | 1MiB |"],
])("docs/reference/%s.md is current (`npm run docs` updates it)", async (name, generate, entry) => {
  const page = await generate();
  expect(page).toContain(entry);
  await expect(page).toMatchFileSnapshot(`../docs/reference/${name}.md`);
});

test("the chart's values.schema.json is current (`npm run docs` updates it)", async () => {
  await expect(chartSchema()).toMatchFileSnapshot("../deploy/helm/titan/values.schema.json");
});

test("the accepted versions in docs/formats are current (`npm run docs` updates them)", async () => {
  await expect(formatsPage()).toMatchFileSnapshot("../docs/formats/README.md");
});

test("docs/reference/api.md lists exactly the options of Bitcask.open", () => {
  const read = (path: string) => readFileSync(new URL(`../${path}`, import.meta.url), "utf8");
  const source = read("packages/bitcask/src/model/options.ts");
  const declaration = /^export interface BitcaskOptions .*?^}/ms.exec(source)?.[0] ?? "";
  const common = read("packages/kv-common/src/api/transaction.ts");
  const inherited = /^export interface SchedulingOptions .*?^}/ms.exec(common)?.[0] ?? "";
  const declared = (declaration + inherited).match(/(?<=^ {2}readonly )\w+/gm) ?? [];
  const section = /^### Store options$.*?^#/ms.exec(read("docs/reference/api.md"))?.[0] ?? "";
  const firstColumn = section.match(/^\| `[^|]+/gm) ?? [];
  const listed = firstColumn.join("").match(/\w+/g) ?? [];
  expect(listed.toSorted()).toEqual(["values", "keys", ...declared].toSorted());
});
