/** One installation of the chart, and what operators do to it. */
import assert from "node:assert/strict";
import { randomUUID, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { type ClusterStatus, TitanClient } from "@titan/client";
import type { TestAuthority } from "@titan/testkit";
import { CHART, CLI, run } from "../support/programs.js";
import { type ControlPlane, NAMESPACE, until } from "./control-plane.js";
import { claimDirectory, type Pod } from "./pod.js";
import { DOMAIN, type PodRunner, zoneOf } from "./pod-runner.js";

export interface Platform {
  readonly api: ControlPlane;
  readonly runner: PodRunner;
  readonly authority: TestAuthority;
  readonly home: string;
}

export class Release {
  readonly name: string;
  client: TitanClient;
  chart = CHART;
  readonly #platform: Platform;
  readonly #token = randomUUID();
  #clusterId: string | undefined;

  constructor(name: string, platform: Platform) {
    this.name = name;
    this.#platform = platform;
    this.client = this.#connect({ token: this.#token });
  }

  useTls(): void {
    this.client = this.#connect({ token: this.#token, tls: { ca: this.#platform.authority.pem } });
  }

  #connect(credentials: { token?: string; tls?: { ca: string } }): TitanClient {
    const endpoints = [`${this.name}.${DOMAIN}:7420`];
    return new TitanClient({ endpoints, timeoutMs: 120_000, exactlyOnce: true, ...credentials });
  }

  get pods(): Pod[] {
    const { running } = this.#platform.runner;
    return running.filter(({ object }) => object.spec.subdomain === `${this.name}-peers`);
  }

  /** Creates the Secrets for TLS, access and encryption. @returns the chart values that use them */
  async createSecrets(): Promise<object> {
    const secrets = {
      tls: await this.#issueCertificate(),
      access: { token: `${this.#token}\n` },
      encryption: { keys: `${randomUUID()}${randomUUID()}`.replaceAll("-", "") },
    };
    for (const [name, stringData] of Object.entries(secrets)) {
      await this.#platform.api.call("POST", "secrets", { metadata: { name }, stringData });
    }
    return Object.fromEntries(Object.keys(secrets).map((name) => [name, { existingSecret: name }]));
  }

  /** Installs or upgrades, and waits for the rollout. */
  async apply(values: object, ...more: string[]): Promise<void> {
    const flags = ["--install", "--reuse-values", "--wait", ...more];
    await this.#platform.api.helm(["upgrade", this.name, this.chart, ...flags], values);
  }

  /** Creates an unprotected cluster without the chart's Job. */
  async initialize(): Promise<void> {
    await this.#callFirstPod("init", "--wait=10m");
  }

  #callFirstPod(...args: string[]): Promise<string> {
    const endpoint = `${this.name}-0.${this.name}-peers.${DOMAIN}:7420`;
    return run([process.execPath, CLI, `--endpoint=${endpoint}`, ...args]);
  }

  async expectEmptyNodes(count: number): Promise<void> {
    const isWaiting = ({ output, isStopping }: Pod) => !isStopping && output.includes("titan init");
    await until(`${count} empty pods`, () => this.pods.filter(isWaiting).length === count);
    for (const pod of this.pods) {
      await until("its liveness probe", () => pod.probe("livenessProbe"));
      assert.equal(await pod.probe("readinessProbe"), false);
    }
    await assert.rejects(this.#callFirstPod("get", "key-0"), /this node is empty/);
  }

  /** Checks that the pods are exactly the members of the original cluster, in their zones. */
  async expectNodes(count: number): Promise<ClusterStatus> {
    const isUp = () => this.pods.length === count && this.pods.every(({ isReady }) => isReady);
    await until(`${count} ready pods`, isUp);
    const cluster = await this.#status();
    assert.equal(cluster.clusterId, (this.#clusterId ??= cluster.clusterId));
    assert.deepEqual(
      cluster.nodes.map(({ nodeId, zone, state }) => `${nodeId} ${zone} ${state}`).sort(),
      Array.from({ length: count }, (_, n) => `${this.name}-${n}`).map(
        (id) => `${id} ${zoneOf(id) ?? ""} active`,
      ),
    );
    for (const { output } of this.pods) assert.ok(output.includes(cluster.clusterId));
    return cluster;
  }

  async restart(values: object): Promise<void> {
    const before = this.pods;
    let minReady = before.length;
    const sampler = setInterval(() => {
      minReady = Math.min(minReady, this.pods.filter(({ isReady }) => isReady).length);
    }, 50);
    await this.apply(values).finally(() => clearInterval(sampler));
    for (const { exitCode } of before) assert.equal(exitCode, 0);
    assert.equal(minReady, before.length - 1, "pods must restart one at a time");
    await this.expectNodes(before.length);
  }

  async scale(replicas: number, ...flags: string[]): Promise<void> {
    const before = this.pods;
    await this.apply({ replicas }, ...flags);
    await this.expectNodes(replicas);
    const kept = before.filter(({ exitCode }) => exitCode === undefined);
    assert.equal(kept.length, Math.min(replicas, before.length), "scaling restarted a pod");
    await until("replicas on every node", async () => {
      const { nodes, shards } = await this.#status();
      return nodes.every((node) => node.replicas > 0) && shards.every(({ move }) => !move);
    });
  }

  async loseVolume(ordinal: number): Promise<void> {
    const { api } = this.#platform;
    const { pods } = this;
    const pod = pods.find(({ name }) => name === `${this.name}-${ordinal}`) ?? assert.fail();
    await api.call("DELETE", `persistentvolumeclaims/data-${pod.name}`);
    pod.stop("SIGKILL");
    await api.call("DELETE", `pods/${pod.name}`);
    const next = await until("a new pod", () => this.pods.find((one) => !pods.includes(one)));
    await until("its liveness probe", () => next.probe("livenessProbe"));
    const { shards } = await this.expectNodes(pods.length);
    assert.match(next.output, /the node is now a member of a cluster/);
    for (const { replicas } of shards) assert.ok(replicas.length >= 3, "it was ready too early");
  }

  async loseAllVolumes(): Promise<void> {
    const { api } = this.#platform;
    const { length } = this.pods;
    await api.kubectl("delete", "pvc", "--all", "--wait=false");
    await api.kubectl("delete", "pod", "--selector=app.kubernetes.io/component=node");
    this.#clusterId = undefined;
    await this.expectEmptyNodes(length);
  }

  async renewCertificate(): Promise<void> {
    const { api, authority } = this.#platform;
    const stringData = await this.#issueCertificate();
    const { fingerprint } = new X509Certificate(stringData["tls.crt"]);
    await api.call("PATCH", "secrets/tls", { stringData });
    for (const pod of this.pods) await pod.project();
    for (const pod of this.pods) {
      await until("a reload", () => pod.output.includes("reloaded the TLS files"));
      const options = { servername: `${this.name}.${DOMAIN}`, ALPNProtocols: ["h2"] };
      const socket = connect(7420, pod.ip, { ...options, ca: authority.pem });
      await once(socket, "secureConnect");
      assert.equal(socket.getPeerCertificate().fingerprint, fingerprint);
      socket.destroy();
    }
  }

  async expectAuthentication(): Promise<void> {
    const tls = { ca: this.#platform.authority.pem };
    for (const partial of [{ tls }, { token: this.#token }]) {
      const client = this.#connect(partial);
      await assert.rejects(client.get("key-0"), { reason: "UNAUTHENTICATED" });
      await client.close();
    }
  }

  /** Runs the CronJob now. @returns the backups on its volume */
  async backUp(job: string): Promise<string[]> {
    const { api, runner, home } = this.#platform;
    await api.kubectl("create", "job", job, `--from=cronjob/${this.name}-backup`);
    const isDone = ({ name, exitCode }: Pod) => name.startsWith(job) && exitCode !== undefined;
    const pod = await until(job, () => [...runner.pods.values()].find(isDone));
    assert.equal(pod.exitCode, 0, pod.output);
    const folder = join(await claimDirectory(api, home, "backups"), `${this.name}.${NAMESPACE}`);
    return readdirSync(folder).map((name) => join(folder, name));
  }

  async #status(): Promise<ClusterStatus> {
    return until("the status", async () => (await this.client.status()).cluster);
  }

  async #issueCertificate() {
    const hosts = [`*.${this.name}-peers.${DOMAIN}`, `${this.name}.${DOMAIN}`];
    const files = await this.#platform.authority.node({ hosts });
    return {
      "tls.crt": readFileSync(files.tlsCertFile, "utf8"),
      "tls.key": readFileSync(files.tlsKeyFile, "utf8"),
      "ca.crt": readFileSync(files.tlsCaFile, "utf8"),
    };
  }
}
