/** One admitted pod as a process: its own network, a read-only root, its user and its volumes. */
import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import { basename, join } from "node:path";
import { REPOSITORY, run } from "../support/programs.js";
import type { ControlPlane } from "./control-plane.js";

type Texts = Record<string, string>;

interface Container {
  image: string;
  command?: string[];
  args: string[];
  env: {
    name: string;
    value?: string;
    valueFrom?: {
      fieldRef?: { fieldPath: string };
      configMapKeyRef?: { name: string; key: string };
    };
  }[];
  ports?: { name: string; containerPort: number }[];
  readinessProbe?: { httpGet: { path: string; port: string } };
  livenessProbe?: Container["readinessProbe"];
  volumeMounts: { name: string; mountPath: string }[];
}

interface Volume {
  name: string;
  configMap?: { name: string };
  downwardAPI?: { items: { path: string; fieldRef: { fieldPath: string } }[] };
  secret?: { secretName: string; items?: { key: string }[] };
  persistentVolumeClaim?: { claimName: string };
}

export interface PodObject {
  metadata: {
    name: string;
    uid: string;
    labels: Texts;
    annotations?: Texts;
    deletionTimestamp?: string;
  };
  spec: {
    nodeName?: string;
    subdomain?: string;
    restartPolicy: string;
    securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
    containers: [Container];
    volumes: Volume[];
  };
}

export const BRIDGE = "pods";
export const SUBNET = "10.77.0";
const ENTRYPOINT = "/opt/titan/deploy/docker/entrypoint.sh";
const HOST_PATHS = [
  "/usr",
  "/bin",
  "/lib",
  "/lib64",
  "/dev/null",
  "/etc/hosts",
  "/etc/nsswitch.conf",
];
/** Takes a host name, a root, triples of mount options, source and target, and a command. */
const ENTER = `hostname "$0"; root=$1; shift
mount -o bind,ro "$root" "$root"; mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do mount -o "$1" "$2" "$root$3"; shift 3; done
shift; exec "$@"`;

export class Pod {
  readonly object: PodObject;
  readonly ip: string;
  output = "";
  exitCode: number | undefined;
  isReady = false;
  isStopping = false;
  readonly #api: ControlPlane;
  readonly #home: string;
  readonly #link: string;
  #child: ChildProcess | undefined;

  constructor(object: PodObject, number: number, api: ControlPlane, home: string) {
    this.object = object;
    this.ip = `${SUBNET}.${number}`;
    this.#link = `pod${number}`;
    this.#api = api;
    this.#home = home;
  }

  get name(): string {
    return this.object.metadata.name;
  }

  async start(): Promise<void> {
    const { securityContext: user, containers } = this.object.spec;
    const [{ command = [ENTRYPOINT], args }] = containers;
    const link = this.#link;
    await ip([
      `netns add ${link}`,
      `link add ${link} type veth peer name eth0 netns ${link}`,
      `link set ${link} master ${BRIDGE} up`,
    ]);
    await ip([`addr add ${this.ip}/24 dev eth0`, "link set eth0 up", "link set lo up"], "-n", link);
    const root = join(this.#home, link, "root");
    const words = [
      [`--net=/run/netns/${link}`, "unshare", "--mount", "--uts", "--pid", "--fork"],
      ["sh", "-ec", ENTER, this.name, root, ...(await this.#mounts(root)), "--"],
      ["chroot", `--userspec=${user.runAsUser}:${user.runAsGroup}`, `--groups=${user.fsGroup}`],
      [root, "env", "-i", "PATH=/opt/bin:/usr/bin:/bin", ...(await this.#variables())],
      [...command, ...args],
    ];
    const child = spawn("nsenter", words.flat(), { stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => void (this.output += String(chunk)));
    }
    child.once("close", (code) => void (this.exitCode = code ?? 137));
    this.#child = child;
  }

  /** Signals the first process of the container. */
  stop(signal: "SIGTERM" | "SIGKILL"): void {
    if (this.isStopping || this.exitCode !== undefined) return;
    const pid = this.#child?.pid;
    const first = Number(fs.readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
    this.isStopping = first > 0 && process.kill(first, signal);
  }

  async disconnect(): Promise<void> {
    await ip([`link delete ${this.#link}`, `netns delete ${this.#link}`]);
  }

  async probe(kind: "readinessProbe" | "livenessProbe"): Promise<boolean> {
    const [container] = this.object.spec.containers;
    const target = container[kind]?.httpGet;
    if (target === undefined) return true;
    const port = container.ports?.find(({ name }) => name === target.port)?.containerPort;
    const options = { method: "HEAD", signal: AbortSignal.timeout(30_000) };
    const response = await fetch(`http://${this.ip}:${port}${target.path}`, options).catch(
      () => {},
    );
    return response?.ok === true;
  }

  /** Writes Secrets and ConfigMaps as a kubelet does, by swapping the symbolic link `..data`. */
  async project(): Promise<void> {
    for (const { name, secret, configMap, downwardAPI } of this.object.spec.volumes) {
      for (const { path, fieldRef } of downwardAPI?.items ?? []) {
        const text = this.#fields()[fieldRef.fieldPath] ?? "";
        fs.writeFileSync(join(this.#home, this.#link, name, path), text);
      }
      if (secret === undefined && configMap === undefined) continue;
      const source = secret ? `secrets/${secret.secretName}` : `configmaps/${configMap?.name}`;
      const { data } = await this.#api.call<{ data: Texts }>("GET", source);
      const at = (file: string): string => join(this.#home, this.#link, name, file);
      const previous = fs.existsSync(at("..data")) ? fs.realpathSync(at("..data")) : undefined;
      const version = fs.mkdtempSync(at("..version"));
      fs.chmodSync(version, 0o755);
      for (const key of secret?.items?.map((item) => item.key) ?? Object.keys(data)) {
        fs.writeFileSync(join(version, key), data[key] ?? "", secret ? "base64" : "utf8");
        if (previous === undefined) fs.symlinkSync(`..data/${key}`, at(key));
      }
      fs.symlinkSync(basename(version), at("..data_tmp"));
      fs.renameSync(at("..data_tmp"), at("..data"));
      if (previous !== undefined) fs.rmSync(previous, { recursive: true });
    }
  }

  /** The root stands in for the image: this machine's programs and the built repository. */
  async #mounts(root: string): Promise<string[]> {
    const words: string[] = [];
    const mount = (source: string, target: string, mode = "ro"): void => {
      const isDirectory = fs.statSync(source).isDirectory();
      fs.mkdirSync(join(root, target, isDirectory ? "" : ".."), { recursive: true });
      if (!isDirectory) fs.writeFileSync(join(root, target), "");
      words.push(`bind,${mode}`, source, target);
    };
    for (const path of HOST_PATHS) if (fs.existsSync(path)) mount(path, path);
    mount(REPOSITORY, "/opt/titan");
    mount(process.execPath, "/opt/bin/node");
    fs.mkdirSync(join(root, "proc"));
    fs.symlinkSync("../titan/apps/node/bin/titan-node.js", join(root, "opt/bin/titan-node"));
    fs.symlinkSync("../titan/apps/cli/bin/titan.js", join(root, "opt/bin/titan"));
    const { volumes, containers, securityContext } = this.object.spec;
    for (const { name, mountPath } of containers[0].volumeMounts) {
      const volume = volumes.find((one) => one.name === name);
      const claim = volume?.persistentVolumeClaim?.claimName;
      const source = claim
        ? await claimDirectory(this.#api, this.#home, claim)
        : join(this.#home, this.#link, name);
      fs.mkdirSync(join(source, claim ? "lost+found" : ""), { recursive: true, mode: 0o700 });
      fs.chownSync(source, 0, securityContext.fsGroup);
      fs.chmodSync(source, 0o2775);
      mount(
        source,
        mountPath,
        volume?.secret || volume?.configMap || volume?.downwardAPI ? "ro" : "rw",
      );
    }
    await this.project();
    return words;
  }

  #fields(): Texts {
    const { metadata } = this.object;
    const fields: Texts = { "metadata.name": metadata.name };
    for (const kind of ["labels", "annotations"] as const) {
      for (const [key, value] of Object.entries(metadata[kind] ?? {})) {
        fields[`metadata.${kind}['${key}']`] = value;
      }
    }
    return fields;
  }

  async #variables(): Promise<string[]> {
    const { spec } = this.object;
    const fields = this.#fields();
    const env: Texts = {};
    for (const { name, value = "", valueFrom = {} } of spec.containers[0].env) {
      const { fieldRef, configMapKeyRef: ref } = valueFrom;
      if (ref !== undefined) {
        const { data } = await this.#api.call<{ data: Texts }>("GET", `configmaps/${ref.name}`);
        env[name] = data[ref.key] ?? "";
      } else if (fieldRef !== undefined) env[name] = fields[fieldRef.fieldPath] ?? "";
      else env[name] = value.replaceAll(/\$\((\w+)\)/g, (all, other: string) => env[other] ?? all);
    }
    return Object.entries(env).map((pair) => pair.join("="));
  }
}

/** A claim that was deleted and created again has another UID, and so an empty directory. */
export async function claimDirectory(api: ControlPlane, home: string, name: string) {
  const path = `persistentvolumeclaims/${name}`;
  return join(home, (await api.call<Pick<PodObject, "metadata">>("GET", path)).metadata.uid);
}

export function ip(commands: readonly string[], ...flags: string[]): Promise<string> {
  return run(["ip", ...flags, "-batch", "-"], { input: `${commands.join("\n")}\n` });
}
