/** Checks what the Helm chart renders. With `--update`, it rewrites the plain manifests. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runSuite } from "../harness/suite.js";
import { CHART, MANIFESTS, REPOSITORY, requirePrograms, run } from "../support/programs.js";

const { values: flags } = parseArgs({ options: { update: { type: "boolean", default: false } } });

const UPDATE = "node apps/node/scripts/suite.mjs chart --update";
const VOLUME = { persistentVolumeClaim: { claimName: "feed" } };
const IN_BUCKET = { enabled: true, url: "s3://bucket/titan", storageSecret: "aws" };
const EVERYTHING = {
  tls: { certManager: { issuerRef: { name: "ca" } } },
  access: { existingSecret: "root" },
  autoscaling: { enabled: true },
  api: { enabled: true, hosts: ["kv.example.com"] },
  console: { enabled: true },
  networkPolicy: { enabled: true },
  monitoring: { serviceMonitor: true, alerts: true, dashboards: true },
  backup: { enabled: true, volume: { persistentVolumeClaim: { claimName: "backups" } } },
};
const ENCRYPTED = { encryption: { existingSecret: "keys" } };
const TLS = { tls: { existingSecret: "titan-tls" } };
const ACCESS = { access: { existingSecret: "titan-root" } };
const SECURED = { ...TLS, ...ACCESS };
const variable = (name: string, value: string) => ({ env: [{ name, value }] });
const patchOfNodes = (container: object) => ({
  patches: {
    statefulSet: {
      spec: { template: { spec: { containers: [{ name: "titan", ...container }] } } },
    },
  },
});
const withClientAuth = (tlsClientAuth: string) => ({
  tls: { ...TLS.tls, clientSecret: "client" },
  settings: { tlsClientAuth },
});
const UNPROTECTED: readonly (readonly [object, RegExp])[] = [
  [{}, /TLS is off .*tls.existingSecret.* no root token .*access.existingSecret.*insecure: true/],
  [{ service: { type: "LoadBalancer" }, networkPolicy: { enabled: true } }, /TLS is off/],
  [{ insecure: null }, /TLS is off/],
  [{ insecure: "false" }, /insecure.*boolean/],
  [{ settings: { insecure: true } }, /settings.*insecure/],
  [variable("TITAN_INSECURE", "false"), /TLS is off/],
  [TLS, /data: there is no root token/],
  [ACCESS, /data: TLS is off [^,]*Protect/],
  [withClientAuth("RequireAnyClientCert"), /no root token/],
  [{ ...SECURED, settings: { tlsMode: "allow" } }, /mode allow admits plaintext/],
  [{ ...SECURED, settings: { tlsMode: "prefer" } }, /mode prefer admits plaintext/],
  [{ ...SECURED, settings: { tlsEnabled: false } }, /TLS is off/],
  [{ ...SECURED, settings: { tlsEnabled: "0" } }, /TLS is off/],
  [{ ...SECURED, ...variable("TITAN_TLS_MODE", "allow") }, /admits plaintext/],
  [{ ...SECURED, ...patchOfNodes(variable("TITAN_TLS_ENABLED", "false")) }, /TLS is off/],
  [{ ...SECURED, patches: { configMap: { data: { "titan.json": "{}" } } } }, /no root token/],
];
const MISTAKES: readonly (readonly [object, RegExp])[] = [
  [{ replicaCount: 5 }, /replicaCount/],
  [{ replicas: 0 }, /replicas/],
  [{ replicas: 11, autoscaling: { enabled: true } }, /maxReplicas is below/],
  [{ userId: 0 }, /userId/],
  [{ maxMemory: "2Gi" }, /maxMemory/],
  [{ settings: { shard: 4 } }, /shard/],
  [{ settings: { dataDir: "/tmp" } }, /settings.dataDir is set by the chart/],
  [{ settings: { tlsClientAuth: "RequireAndVerifyClientCert" } }, /tls.clientSecret/],
  [{ fullnameOverride: "a".repeat(46) }, /at most 45/],
  [{ backup: { enabled: true } }, /requires backup.volume/],
  [{ continuousBackup: { enabled: true } }, /either continuousBackup.volume or/],
  [{ continuousBackup: { ...IN_BUCKET, volume: VOLUME } }, /either continuousBackup.volume or/],
  [{ continuousBackup: { enabled: true, url: "https://bucket" } }, /url/],
  [{ ...ENCRYPTED, backup: EVERYTHING.backup }, /set backup.encryptionSecret, or .*noEncryption/],
  [{ ...ENCRYPTED, continuousBackup: IN_BUCKET }, /set continuousBackup.encryptionSecret/],
  [
    { continuousBackup: { ...IN_BUCKET, encryptionSecret: "key", noEncryption: true } },
    /mutually exclusive/,
  ],
  [{ standby: { enabled: true } }, /either standby.volume or/],
  [{ standby: { enabled: true, volume: VOLUME } }, /requires standby.path/],
  [{ standby: IN_BUCKET, continuousBackup: IN_BUCKET }, /standby cannot be backed up/],
  [{ standby: IN_BUCKET, backup: EVERYTHING.backup }, /standby cannot be backed up/],
  [{ tls: { ...EVERYTHING.tls, existingSecret: "tls" } }, /mutually exclusive/],
  [{ tls: { clientSecret: "client" } }, /TLS requires/],
  [{ patches: { statefulset: {} } }, /expected one of .*statefulSet/],
];

/** Most checks are not about protection, and so state that the network is trusted. */
function render(values: object): Promise<string> {
  return renderExactly({ insecure: true, ...values });
}

function renderExactly(values: object | string, ...more: string[]): Promise<string> {
  const command = ["helm", "template", "titan", CHART, "--namespace=titan", "--values=-", ...more];
  return run(command, { input: typeof values === "string" ? values : JSON.stringify(values) });
}

function resource(manifests: string, kind: string): string {
  const found = manifests.split(/^---$/m).find((one) => one.includes(`\nkind: ${kind}\n`));
  return found ?? assert.fail(`no ${kind} was rendered`);
}

async function checkPlainManifests(): Promise<void> {
  // A Job's image cannot be changed, so a file with the Job could not be applied for an upgrade.
  const values = { ...SECURED, init: { enabled: false } };
  const rendered = await renderExactly(values, "--no-hooks");
  const text = [
    `# Generated from the Helm chart by \`${UPDATE}\`.`,
    "# The pods wait for the Secrets titan-tls and titan-root; see docs/operate/kubernetes.md.",
    "# For a new cluster, then run: kubectl exec --namespace titan titan-0 -- titan init",
    rendered.replaceAll(/^(# Source: .*)?\n/gm, ""),
  ].join("\n");
  if (flags.update) writeFileSync(MANIFESTS, text);
  assert.equal(readFileSync(MANIFESTS, "utf8"), text, `${MANIFESTS} is stale: run ${UPDATE}`);
}

async function checkOptions(): Promise<void> {
  const manual = readFileSync(join(REPOSITORY, "docs/operate/kubernetes.md"), "utf8");
  const blocks = Array.from(manual.matchAll(/^```yaml\n(.*?)^```/gms), ([, yaml]) => yaml);
  // A standby is another installation.
  const isStandby = (yaml = ""): boolean => /^standby:/m.test(yaml);
  const examples = blocks.filter((yaml) => !isStandby(yaml));
  assert.match(await renderExactly(blocks.filter(isStandby).join("")), /titan-restorer/);
  assert.match(
    await renderExactly(examples.join("")),
    /"index": "disk".*priorityClassName: database/s,
  );
  const all = await render(EVERYTHING);
  assert.equal(await render(EVERYTHING), all, "two renderings differ");
  assert.doesNotMatch(all, /subPath|preStop|kind: Secret/);
  assert.match(resource(all, "Certificate"), /'\*\.titan-peers\.titan\.svc\.cluster\.local'/);
  assert.match(resource(all, "ServiceMonitor"), /scheme: https/);
  assert.match(resource(all, "PrometheusRule"), /titan_shard_has_leader/);
  assert.match(resource(all, "HorizontalPodAutoscaler"), /scaleDown:\s+selectPolicy: Disabled/);
  assert.match(all, /"apiHosts": "titan,titan\.titan,.*,kv\.example\.com"/);
  assert.match(all, /port: 7460\s+targetPort: api/);
  assert.match(resource(all, "NetworkPolicy"), /port: 7460/);
  assert.doesNotMatch(await render({ api: null, networkPolicy: { enabled: true } }), /7460/);
  assert.match(all, /titan-overview\.json/);
  assert.doesNotMatch(resource(all, "CronJob"), /component: node|tls\.key/);
  assert.doesNotMatch(await render({ ...EVERYTHING, userId: false }), /runAsUser|fsGroup:/);
  assert.doesNotMatch(await render({ ...EVERYTHING, clusterDomain: "corp" }), /cluster\.local/);
  const large = await render({ userId: 1_000_680_000, settings: { cacheBytes: 268_435_456 } });
  assert.match(large, /"cacheBytes": 268435456,.*runAsUser: 1000680000\n/s);
  const closed = await render({ networkPolicy: { enabled: true, clients: [], monitors: [] } });
  assert.doesNotMatch(resource(closed, "NetworkPolicy"), /7440|7480/);
}

/**
 * Checks that settings are part of the pod template. A ConfigMap would change under running pods,
 * and could then name Secrets that they have not mounted.
 */
async function checkSettings(): Promise<void> {
  const pods = resource(await render({ access: { existingSecret: "root" } }), "StatefulSet");
  assert.match(
    pods,
    /titan\/settings: .*"rootTokenFile".*settings\/titan\.json.*secretName: root/s,
  );
  const patches = { configMap: { data: { "titan.json": '{"own":1}' } } };
  assert.match(resource(await render({ patches }), "StatefulSet"), /titan\/settings: '{"own":1}'/);
}

async function checkProtection(): Promise<void> {
  for (const [values, message] of UNPROTECTED) await assert.rejects(renderExactly(values), message);
  await assert.rejects(renderExactly({}, "--is-upgrade"), /insecure: true/);
  const required = { ...SECURED, settings: { tlsMode: "require" } };
  const certificates = withClientAuth("RequireAndVerifyClientCert");
  for (const values of [SECURED, EVERYTHING, required, certificates]) {
    assert.doesNotMatch(await renderExactly(values), /insecure/i);
  }
  const stated = variable("TITAN_INSECURE", "true");
  for (const values of [{ insecure: true }, stated, { insecure: true, ...stated }]) {
    const statements = (await renderExactly(values)).match(/\w*insecure.*\s+.*/gi);
    assert.match(statements?.join() ?? "", /^TITAN_INSECURE\s+value: "true"$/);
  }
}

async function checkInit(): Promise<void> {
  const job = resource(await renderExactly(SECURED, "--no-hooks"), "Job");
  assert.match(job, /titan-init.*- init\n.*titan-0\.titan-peers.*TLS_CA_FILE.*TOKEN_FILE/s);
  assert.doesNotMatch(job, /hook|ttlSecondsAfterFinished|component: node|tls\.key/);
  assert.doesNotMatch(await renderExactly(SECURED, "--is-upgrade"), /titan-init/);
  assert.doesNotMatch(await render({ init: { enabled: false } }), /titan-init/);
}

async function checkFollowers(): Promise<void> {
  const podOf = async (values: object) => resource(await render(values), "Deployment");
  const bucket = await podOf({
    access: { existingSecret: "root" },
    continuousBackup: { ...IN_BUCKET, encryptionSecret: "key", args: ["--interval=2s"] },
  });
  assert.match(bucket, /backup\s+- s3:\/\/bucket\/titan\s+- --follow\s+- --keep\s+- "7"/);
  assert.match(bucket, /--interval=2s\s+- --encryption-key-file.*secretName: key/s);
  assert.match(bucket, /type: Recreate.*TITAN_TOKEN_FILE.*secretRef:\s+name: aws.*Policy: Always/s);
  assert.doesNotMatch(bucket, /\/backups|component: node/);
  const volume = await podOf({ continuousBackup: { enabled: true, volume: VOLUME } });
  assert.match(volume, /\/backups\/titan\.titan-continuous.*claimName: feed/s);
  assert.doesNotMatch(volume, /envFrom/);
  const plain = await render({
    ...ENCRYPTED,
    backup: { ...EVERYTHING.backup, noEncryption: true },
    continuousBackup: { ...IN_BUCKET, noEncryption: true },
  });
  for (const kind of ["CronJob", "Deployment"])
    assert.match(resource(plain, kind), /--no-encryption/);
  const standby = await render({ standby: { enabled: true, volume: VOLUME, path: "primary" } });
  assert.match(resource(standby, "StatefulSet"), /"standby": true/);
  assert.match(resource(standby, "Deployment"), /restore\s+- \/backups\/primary\s+- --follow/);
  // `titan promote` needs the pod even if the restorer fails.
  assert.match(resource(standby, "Deployment"), /until\s+titan/);
  assert.match(await podOf({ standby: IN_BUCKET }), /titan-restorer.*s3:.*name: aws/s);
  assert.doesNotMatch(
    await render({ standby: null, continuousBackup: null }),
    /Deployment|standby/,
  );
}

async function checkPatches(): Promise<void> {
  const env = [
    { name: "TITAN_ZONE", $patch: "delete" },
    { name: "EXTRA", value: "1" },
  ];
  const containers = [{ name: "titan", env, livenessProbe: { periodSeconds: 77 } }];
  const spec = { containers, affinity: { $patch: "delete" }, priorityClassName: "high" };
  const patches = { statefulSet: { spec: { template: { spec } } } };
  const patched = resource(await render({ patches }), "StatefulSet");
  assert.match(patched, /TITAN_NODE_ID.*EXTRA.*\/livez.*periodSeconds: 77.*ClassName: high/s);
  assert.doesNotMatch(patched, /TITAN_ZONE|affinity|\$patch/);
}

await runSuite({ success: "The chart renders as expected." }, async () => {
  requirePrograms("helm");
  await run(["helm", "lint", "--strict", "--set=insecure=true", CHART]);
  await checkPlainManifests();
  await checkOptions();
  await checkSettings();
  await checkProtection();
  await checkInit();
  await checkFollowers();
  await checkPatches();
  for (const [values, message] of MISTAKES) await assert.rejects(render(values), message);
  return [];
});
