/**
 * Installs the Helm chart on a real control plane, runs its pods as processes and operates the
 * cluster under writes. Linux, as root. It all happens in new namespaces without a route outside.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { restore } from "@titan/client/backup";
import { TestAuthority, withTemporaryDirectory } from "@titan/testkit";
import { readFlags, runSuite, say } from "../harness/suite.js";
import { CHART, MANIFESTS, REPOSITORY, requirePrograms, run } from "../support/programs.js";
import { ControlPlane, until } from "./control-plane.js";
import { createNetwork, MISSING_TAG, PodRunner } from "./pod-runner.js";
import { type Platform, Release } from "./release.js";
import { Writer } from "./writer.js";

// The suite sets --home for the copy of itself that runs in the namespaces.
const flags = readFlags({ scenario: "operate", home: "" });

const scenario =
  new Map(Object.entries({ operate, recover, migrate, repair })).get(flags.scenario) ??
  assert.fail("--scenario takes operate, recover, migrate or repair");

const RELEASED_CHART = "9eb556e5";
const INSECURE = { insecure: true };
const VALUES = {
  settings: { shards: 4 },
  userId: 1_000_680_000,
  console: { enabled: true },
  networkPolicy: { enabled: true },
  monitoring: { dashboards: true },
  scaleDown: { timeout: "9m" },
  backup: {
    enabled: true,
    keep: 1,
    noEncryption: true,
    volume: { persistentVolumeClaim: { claimName: "backups" } },
  },
};

function report(text: string): void {
  say(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
}

async function install(platform: Platform, values: object, isSecure = false) {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  await platform.api.call("POST", "persistentvolumeclaims", {
    metadata: { name: "backups" },
    spec,
  });
  const release = new Release("titan", platform);
  if (isSecure) release.useTls();
  const protection = isSecure ? await release.createSecrets() : INSECURE;
  await release.apply({ ...VALUES, ...protection, ...values });
  return startWriting(release);
}

async function startWriting(release: Release) {
  const writer = new Writer(release);
  const step = async (name: string, work: Promise<unknown>): Promise<void> => {
    await work;
    report(`${name}: ${await writer.check()}`);
  };
  await step("install", writer.start());
  return { release, writer, step };
}

async function checkAdmission(api: ControlPlane): Promise<void> {
  const pod = { metadata: { name: "plain" }, spec: { containers: [{ name: "a", image: "a" }] } };
  await assert.rejects(api.call("POST", "pods?dryRun=All", pod), /violates PodSecurity/);
  await api.kubectl("apply", "--dry-run=server", "--warnings-as-errors", "-f", MANIFESTS);
  report("the namespace rejects an unrestricted pod, and accepts the plain manifests");
}

async function operate(platform: Platform): Promise<void> {
  const { release, writer, step } = await install(platform, {}, true);
  await release.expectNodes(3);
  await release.expectAuthentication();
  await step("renewed certificate", release.renewCertificate());
  await step("rolling restart", release.restart({ image: { tag: "next" } }));
  await step("3 to 5 nodes", release.scale(5));
  await step("5 to 3 nodes", release.scale(3));
  await step("pod 0 lost its volume", release.loseVolume(0));
  await writer.stop();
  const checks = [release.backUp("backup"), platform.api.helm(["test", "titan"])];
  await step("backup and helm test", Promise.all(checks));
}

async function recover(platform: Platform): Promise<void> {
  const { api } = platform;
  const { release, writer, step } = await install(platform, { replicas: 1 });
  const setPods = async (count: number): Promise<void> => {
    await api.kubectl("scale", "statefulset/titan", `--replicas=${count}`);
    await until(`${count} pods`, () => release.pods.length === count);
  };
  await release.expectNodes(1);
  await setPods(3);
  await step("1 to 3 nodes by kubectl", release.expectNodes(3));
  await step("the only founder lost its volume", release.loseVolume(0));
  await release.apply({ autoscaling: { enabled: true } });
  await step("with autoscaling, an upgrade keeps added nodes", release.expectNodes(3));
  await release.apply({ replicas: 3, autoscaling: { enabled: false } });
  await assert.rejects(release.apply({ replicas: 2 }), /pre-upgrade hooks failed/);
  await step("3 to 2 nodes is refused", release.expectNodes(3));
  await release.scale(5, "--force-conflicts");
  await step("pod 1 of five lost its volume", release.loseVolume(1));
  await api.helm(["rollback", "titan", "3", "--wait"]);
  await step("rollback to 3 nodes", release.expectNodes(3));
  await step("3 to 4 nodes, on a retained volume", release.scale(4));
  assert.match(release.pods.at(-1)?.output ?? "", /(deleting|moving) its old data/);
  await until("the budget", () => api.call("POST", "pods/titan-1/eviction", eviction("titan-1")));
  await assert.rejects(api.call("POST", "pods/titan-2/eviction", eviction("titan-2")), /budget/);
  await until("the eviction", () => release.pods.some(({ isReady }) => !isReady));
  await step("one eviction at a time", release.expectNodes(4));
  await writer.stop();
  await setPods(1);
  await release.apply({}, "--force-conflicts");
  await step("upgrade after kubectl removed the majority", release.expectNodes(4));
  await api.helm(["uninstall", "titan", "--wait", "--cascade=foreground"]);
  await until("no pods", () => release.pods.length === 0);
  await release.apply({ ...VALUES, ...INSECURE, replicas: 4 });
  await step("reinstallation", release.expectNodes(4));
  await release.apply({ replicas: 1, scaleDown: { allowFewerReplicas: true } });
  await step("4 nodes to 1", release.expectNodes(1));
}

async function migrate(platform: Platform): Promise<void> {
  const { api } = platform;
  const { release, writer, step } = await install(platform, {});
  const [first] = await release.backUp("first-backup");
  const secrets = await release.createSecrets();
  await release.client.access.setMode("permissive");
  await step("TLS allowed", release.restart({ ...secrets, settings: { tlsMode: "allow" } }));
  release.useTls();
  await step("TLS preferred", release.restart({ settings: { tlsMode: "prefer" } }));
  await assert.rejects(release.apply({ insecure: false }), /mode prefer admits plaintext/);
  const secured = { insecure: false, settings: { tlsMode: "require" } };
  await step("TLS required", release.restart(secured));
  await release.client.access.setMode("on");
  await release.expectAuthentication();
  await api.kubectl("delete", "statefulset/titan", "--cascade=orphan");
  await step("larger volumes", release.scale(3, "--set=storage.size=20Gi"));
  await writer.stop();
  const copy = new Release("titan-copy", platform);
  const [backups] = await Promise.all([release.backUp("last-backup"), copy.apply(INSECURE)]);
  assert.equal(backups.length, 1);
  assert.notEqual(backups[0], first);
  await copy.expectNodes(3);
  await restore(copy.client, backups, { access: false });
  report(`backup restored into a new release: ${await writer.check(copy.client)}`);
}

async function repair(platform: Platform): Promise<void> {
  const { api, home } = platform;
  const archive = join(home, "released.tar");
  await run(["git", "-C", REPOSITORY, "archive", `--output=${archive}`, RELEASED_CHART, "deploy"]);
  await run(["tar", "-xf", archive, "-C", home]);
  const release = new Release("titan", platform);
  release.chart = join(home, "deploy/helm/titan");
  // That chart has neither `insecure` nor the Job, and its pods run this checkout's programs.
  const env = [{ name: "TITAN_INSECURE", value: "true" }];
  await Promise.all([release.apply({ settings: VALUES.settings, env }), release.initialize()]);
  const { writer, step } = await startWriting(release);
  const sharedSettings = async () =>
    (await api.call<{ data: object }>("GET", "configmaps/titan")).data;
  const before = await sharedSettings();
  release.chart = CHART;
  await step("upgrade of the released chart", release.restart({ settings: { logLevel: "debug" } }));
  assert.deepEqual(await sharedSettings(), before, "the settings of old pods have changed");
  for (const { output } of release.pods) assert.match(output, /"level":"debug"/);
  await writer.stop();
  const broken = { image: { tag: MISSING_TAG } };
  await api.helm(["upgrade", "titan", CHART, "--reuse-values", "--no-hooks"], broken);
  await api.kubectl("delete", "pod", "--selector=app.kubernetes.io/component=node");
  const counts = "--output=jsonpath={.status.replicas}/{.status.readyReplicas}";
  const isDown = async () =>
    (await api.kubectl("get", "statefulset/titan", counts)).trim() === "3/";
  await until("three broken pods", isDown);
  await release.apply({ image: { tag: "next" } });
  await step("upgrade of a release without a working pod", release.expectNodes(3));
  await release.loseAllVolumes();
  await release.apply({ image: { tag: "last" } }, "--wait=hookOnly");
  await release.expectEmptyNodes(3);
  await release.initialize();
  await release.expectNodes(3);
  report("pods without their volumes waited for titan init, also after an upgrade");
}

function eviction(name: string): object {
  return { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } };
}

async function runIsolated(home: string): Promise<void> {
  assert.equal(process.pid, 1, "--home is for the suite's own use");
  process.umask(0o022);
  await createNetwork(home);
  const authority = await TestAuthority.create(home);
  const api = new ControlPlane(home, authority);
  await api.start();
  await checkAdmission(api);
  const runner = new PodRunner(api, home);
  const printLogs = (): void => {
    for (const { name, output } of runner.pods.values()) {
      say(`--- ${name}\n${flags.verbose ? output : output.slice(-3_000)}`);
    }
  };
  // This includes a run that is interrupted.
  process.once("exit", (code) => (code !== 0 || flags.verbose) && printLogs());
  await Promise.race([runner.run(), scenario({ api, runner, authority, home })]);
  report(`${runner.pods.size} pods were admitted and run`);
}

const { home } = flags;
if (home !== "") await runSuite({ success: "Nothing was lost." }, () => runIsolated(home));
requirePrograms("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "etcd");
requirePrograms("ip", "unshare", "nsenter", "chroot");
assert.equal(process.getuid?.(), 0, "this suite creates namespaces, so it needs root on Linux");
process.exitCode = await withTemporaryDirectory("titan-kubernetes", async (directory) => {
  const namespaces = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const args = [...namespaces, ...process.argv, "--home", directory];
  const child = spawn("unshare", args, { stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM"])
    process.on(signal, () => setTimeout(() => child.kill("SIGKILL"), 2_000).unref());
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? 1;
});
