/** A real etcd, API server and controller manager, on the loopback of the suite's own network. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestAuthority, waitUntil } from "@titan/testkit";
import { say } from "../harness/suite.js";
import { run } from "../support/programs.js";

export const NAMESPACE = "titan";
export const LONG_TIMEOUT_MS = 600_000;
const SERVER = "https://127.0.0.1:6443";
const ETCD = "http://127.0.0.1:2379";
const CONTROLLERS = "statefulset,job,serviceaccount,pvc-protection,disruption,garbagecollector";

export class ControlPlane {
  readonly #home: string;
  readonly #authority: TestAuthority;
  readonly #agent: Agent;
  readonly #token = randomUUID();

  constructor(home: string, authority: TestAuthority) {
    this.#home = home;
    this.#authority = authority;
    this.#agent = new Agent({ ca: authority.pem, keepAlive: true });
  }

  get #kubeconfig(): string {
    return join(this.#home, "kubeconfig");
  }

  async start(): Promise<void> {
    const { tlsCertFile, tlsKeyFile, tlsCaFile } = await this.#authority.node({}, "api-server");
    const config = {
      clusters: [{ name: "test", cluster: { server: SERVER, "certificate-authority": tlsCaFile } }],
      users: [{ name: "test", user: { token: this.#token } }],
      contexts: [
        { name: "test", context: { cluster: "test", user: "test", namespace: NAMESPACE } },
      ],
      "current-context": "test",
    };
    writeFileSync(this.#kubeconfig, JSON.stringify(config), { mode: 0o600 });
    writeFileSync(join(this.#home, "tokens"), `${this.#token},test,test,system:masters\n`);
    this.#spawn("etcd", { "listen-client-urls": ETCD, "advertise-client-urls": ETCD });
    this.#spawn("kube-apiserver", {
      "etcd-servers": ETCD,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "endpoint-reconciler-type": "none",
      "service-cluster-ip-range": "10.96.0.0/24",
      "tls-cert-file": tlsCertFile,
      "tls-private-key-file": tlsKeyFile,
      "token-auth-file": "tokens",
      "service-account-issuer": SERVER,
      "service-account-key-file": tlsCertFile,
      "service-account-signing-key-file": tlsKeyFile,
    });
    await until("the API server", () => this.call("GET", "/readyz"));
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    await this.call("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE, labels } });
    this.#spawn("kube-controller-manager", {
      kubeconfig: this.#kubeconfig,
      controllers: CONTROLLERS,
      "secure-port": "0",
      "leader-elect": "false",
    });
    await until("the controllers", () => this.call("GET", "serviceaccounts/default"));
  }

  /** @param path absolute, or that of a core resource in the namespace */
  async call<Result>(method: string, path: string, body?: object): Promise<Result> {
    const url = new URL(path, `${SERVER}/api/v1/namespaces/${NAMESPACE}/`);
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const headers = { authorization: `Bearer ${this.#token}`, "content-type": type };
    const sent = request(url, { method, headers, agent: this.#agent }).end(JSON.stringify(body));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const answer = await text(response);
    if ((response.statusCode ?? 500) >= 300) throw new Error(`${method} ${path}: ${answer}`);
    return (answer.startsWith("{") ? JSON.parse(answer) : answer) as Result;
  }

  kubectl(...args: string[]): Promise<string> {
    return run(["kubectl", "--kubeconfig", this.#kubeconfig, ...args], { home: this.#home });
  }

  helm(args: readonly string[], values?: object): Promise<string> {
    const flags = ["--kubeconfig", this.#kubeconfig, `--timeout=${LONG_TIMEOUT_MS}ms`];
    if (values !== undefined) flags.push("--values=-");
    return run(["helm", ...args, ...flags], { home: this.#home, input: JSON.stringify(values) });
  }

  /** The process ends with the suite's PID namespace. */
  #spawn(program: string, flags: Record<string, string>): void {
    const log = join(this.#home, `${program}.log`);
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    spawn(program, args, {
      cwd: this.#home,
      env: { PATH: process.env["PATH"] },
      stdio: ["ignore", "ignore", openSync(log, "w")],
    }).once("exit", () => {
      say(`${readFileSync(log, "utf8").slice(-2_000)}\nFAILED: ${program} has exited`);
      process.exit(1);
    });
  }
}

export function until<Found>(
  what: string,
  probe: () => Promise<Found | undefined | false> | Found | undefined | false,
): Promise<Found> {
  return waitUntil(probe, { what, timeoutMs: LONG_TIMEOUT_MS });
}
