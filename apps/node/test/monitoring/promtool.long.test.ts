import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withDirectory } from "../support/test-node.js";
import { dashboardQueries, needPromtool, promtool } from "./support/deployed.js";

test("each alert fires for its fault and not for a healthy cluster", async ({ skip }) => {
  needPromtool(skip);
  expect(await promtool(["check", "config", "prometheus.yml"])).toContain("SUCCESS");
  expect(await promtool(["check", "rules", "--lint-fatal", "alerts.yml"])).toContain("SUCCESS");
  expect(await promtool(["test", "rules", "alerts.test.yml"])).toContain("SUCCESS");
}, 120_000);

test("every query of the dashboards is valid PromQL", async ({ skip }) => {
  needPromtool(skip);
  const rules = dashboardQueries().map((query, at) => ({
    record: `query_${at}`,
    expr: query.replaceAll("$__rate_interval", "1m"),
  }));
  await withDirectory(async (directory) => {
    const file = join(directory, "queries.yml");
    await writeFile(file, JSON.stringify({ groups: [{ name: "dashboards", rules }] }));
    expect(await promtool(["check", "rules", file])).toContain(`${rules.length} rules found`);
  });
});
