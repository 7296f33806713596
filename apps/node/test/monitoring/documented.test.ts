import { VirtualClock } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { CallMonitor } from "../../src/calls/rpc/call-monitor.js";
import { COMPONENTS } from "../../src/model/logger.js";
import { createNodeMetrics } from "../../src/monitoring/node-metrics.js";
import { dashboardQueries, repositoryFile } from "./support/deployed.js";

const clock = new VirtualClock();
const calls = new CallMonitor({ clock, count: undefined, slowLog: undefined, spans: undefined });
const { body } = await createNodeMetrics(clock, 0).page({ calls });
const manual = repositoryFile("docs/operate/monitoring.md");
const operating = repositoryFile("docs/operate/alerts.md");
const alerts = repositoryFile("deploy/prometheus/alerts.yml");

function all(pattern: RegExp, text: string): string[] {
  return [...text.matchAll(pattern)].map((match) => match.slice(1).join(" ")).toSorted();
}

test("the manual lists exactly the metrics that a node has, with their types", () => {
  const reference = repositoryFile("docs/reference/metrics.md");
  expect(all(/^\| `(titan_\w+)` \| (\w+) /gm, reference)).toEqual(all(/^# TYPE (.*)/gm, body));
});

test("dashboards, alerts and manuals name only metrics that exist", () => {
  const buckets = all(/^# TYPE (\w+) histogram/gm, body).flatMap((name) => [
    `${name}_bucket`,
    `${name}_sum`,
  ]);
  const known = new Set([...all(/^# TYPE (\w+)/gm, body), ...buckets]);
  const named = all(/\b(titan_\w+)/g, [...dashboardQueries(), alerts, operating, manual].join());
  expect(named.filter((name) => !known.has(name))).toEqual([]);
});

test("every series in a dashboard is selected by all the labels that tell clusters apart", () => {
  const series = all(
    /\b((?:titan_\w+|process_\w+|nodejs_\w+|up)\b(?:\{.*?\})?)/g,
    dashboardQueries().join(),
  );
  const selector = '{job="$job", namespace="$namespace", cluster="$cluster"';
  expect(series.length).toBeGreaterThan(0);
  expect(series.filter((one) => !one.includes(selector))).toEqual([]);
});

test("every alert has a test and links to its own section of the manual", () => {
  const names = all(/- alert: (\w+)/g, alerts);
  expect([
    ...new Set(all(/alertname: (\w+)/g, repositoryFile("deploy/prometheus/alerts.test.yml"))),
  ]).toEqual(names);
  expect(all(/^### (Titan\w+)/gm, operating)).toEqual(names);
  expect(all(/- alert: (\w+).*?operate\/alerts\.md#(\w+)/gs, alerts)).toEqual(
    names.map((name) => `${name} ${name.toLowerCase()}`),
  );
});

test("the manual names every component that logs", () => {
  for (const component of COMPONENTS) expect(manual).toContain(`| \`${component}\` |`);
});

test("what a node has not measured yet is left out, and not reported as zero", () => {
  expect(body).toMatch(/^titan_ready 0$/m);
  expect(body).not.toMatch(/^titan_(disk_free_bytes|meta_has_leader)/m);
});
