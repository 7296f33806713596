/**
 * Stands in for the scheduler, the kubelets and DNS. Each new pod gets a new IP address. A node
 * that exits by itself fails the suite, except that a removed one is restarted once to rejoin.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "../support/programs.js";
import { type ControlPlane, NAMESPACE } from "./control-plane.js";
import { BRIDGE, ip, Pod, type PodObject, SUBNET } from "./pod.js";

export const DOMAIN = `${NAMESPACE}.svc.cluster.local`;
/** A pod with this image tag stays pending, as if the image could not be pulled. */
export const MISSING_TAG = "missing";
const POLL_MS = 300;
const HOSTS_BYTES = 4096;
const RESOLVER_FILES = {
  hosts: "127.0.0.1 localhost\n",
  "nsswitch.conf": "hosts: files\n",
  "resolv.conf": "nameserver 127.0.0.1\n",
};

interface Service {
  metadata: { name: string };
  spec: { selector: Record<string, string>; publishNotReadyAddresses?: boolean };
}

/** Call only inside the suite's own mount and network namespaces. */
export async function createNetwork(home: string): Promise<void> {
  for (const [name, text] of Object.entries(RESOLVER_FILES)) {
    writeFileSync(join(home, name), text);
    await run(["mount", "--bind", join(home, name), `/etc/${name}`]);
  }
  await run(["mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "tmpfs", "/run/netns"]);
  await ip([
    "link set lo up",
    // Without a fixed address, a bridge takes that of one of its ports, and those come and go.
    `link add ${BRIDGE} address 02:00:00:00:00:01 type bridge`,
    `addr add ${SUBNET}.1/24 dev ${BRIDGE}`,
    `link set ${BRIDGE} up`,
  ]);
}

/** Only the release `titan` has zones, so that pods without the label are tested too. */
export function zoneOf(pod: string): string | undefined {
  const ordinal = /^titan-(\d+)$/.exec(pod)?.[1];
  return ordinal && `zone-${Number(ordinal) % 3}`;
}

export class PodRunner {
  /** Every pod so far, by UID. */
  readonly pods = new Map<string, Pod>();
  readonly #reported = new Map<Pod, string>();
  readonly #api: ControlPlane;
  readonly #home: string;

  constructor(api: ControlPlane, home: string) {
    this.#api = api;
    this.#home = home;
  }

  get running(): Pod[] {
    return [...this.pods.values()].filter(({ exitCode }) => exitCode === undefined);
  }

  /** Never resolves. */
  async run(): Promise<never> {
    for (;;) {
      const { items } = await this.#api.call<{ items: PodObject[] }>("GET", "pods");
      await Promise.all(items.map((object) => this.#reconcile(object).catch(ignoreNotFound)));
      await sleep(POLL_MS);
    }
  }

  async #reconcile(object: PodObject): Promise<void> {
    const { metadata, spec } = object;
    if (spec.containers[0].image.endsWith(`:${MISSING_TAG}`)) return;
    if (spec.nodeName === undefined) return this.#schedule(object);
    let pod = this.pods.get(metadata.uid);
    if (pod === undefined) {
      pod = new Pod(object, this.pods.size + 2, this.#api, this.#home);
      this.pods.set(metadata.uid, pod);
      await pod.start();
    }
    if (metadata.deletionTimestamp !== undefined) pod.stop("SIGTERM");
    const hasEnded = pod.exitCode !== undefined;
    if (hasEnded && !pod.isStopping && spec.restartPolicy === "Always") {
      const previous = `${metadata.uid}/previous`;
      if (pod.exitCode !== 0 || !pod.output.includes("exiting soon") || this.pods.has(previous))
        throw new Error(`${pod.name} exited by itself with ${pod.exitCode}`);
      this.pods.set(previous, pod).delete(metadata.uid);
      return this.#report(pod, true);
    }
    pod.isReady = !hasEnded && !pod.isStopping && (await pod.probe("readinessProbe"));
    await this.#report(pod, hasEnded);
    if (hasEnded && metadata.deletionTimestamp !== undefined) {
      await this.#api.call("DELETE", `pods/${pod.name}?gracePeriodSeconds=0`);
    }
  }

  async #schedule({ metadata: { name }, spec }: PodObject): Promise<void> {
    for (const { persistentVolumeClaim: claim } of spec.volumes) {
      if (claim === undefined) continue;
      const path = `persistentvolumeclaims/${claim.claimName}`;
      const { metadata } = await this.#api.call<Pick<PodObject, "metadata">>("GET", path);
      if (metadata.deletionTimestamp !== undefined) return;
    }
    // From Kubernetes 1.35, the API server copies this label from the machine.
    const labels = { "topology.kubernetes.io/zone": zoneOf(name) };
    await this.#api.call("PATCH", `pods/${name}`, { metadata: { labels } });
    const binding = { metadata: { name }, target: { name: "machine" } };
    await this.#api.call("POST", `pods/${name}/binding`, binding);
  }

  async #report(pod: Pod, hasEnded: boolean): Promise<void> {
    const state = `${hasEnded} ${pod.isReady}`;
    if (this.#reported.get(pod) === state) return;
    this.#reported.set(pod, state);
    await this.#publishNames();
    if (hasEnded) await pod.disconnect();
    const isDone = hasEnded && pod.object.spec.restartPolicy === "Never";
    const ending = pod.exitCode === 0 ? "Succeeded" : "Failed";
    const lastTransitionTime = new Date().toISOString();
    const ready = { type: "Ready", status: pod.isReady ? "True" : "False", lastTransitionTime };
    const status = { phase: isDone ? ending : "Running", conditions: [ready] };
    await this.#api.call("PATCH", `pods/${pod.name}/status`, { status });
  }

  async #publishNames(): Promise<void> {
    const { items } = await this.#api.call<{ items: Service[] }>("GET", "services");
    let hosts = RESOLVER_FILES.hosts;
    for (const { metadata, spec } of items) {
      for (const { object, ip: address, name, isReady } of this.running) {
        const { labels } = object.metadata;
        if (Object.entries(spec.selector).some(([key, value]) => labels[key] !== value)) continue;
        if (!isReady && spec.publishNotReadyAddresses !== true) continue;
        const prefix = object.spec.subdomain === metadata.name ? `${name}.` : "";
        hosts += `${address} ${prefix}${metadata.name}.${DOMAIN}\n`;
      }
    }
    // The file is bind-mounted, so it is overwritten in place, and padded so that it never needs
    // truncating.
    writeFileSync(join(this.#home, "hosts"), hosts.padEnd(HOSTS_BYTES, "\n"), { flag: "r+" });
  }
}

/** An object may be deleted between a list and a call, and a claim may not exist yet. */
function ignoreNotFound(error: Error): void {
  if (!/ (pods|persistentvolumeclaims)\/.*"NotFound"/.test(error.message)) throw error;
}
