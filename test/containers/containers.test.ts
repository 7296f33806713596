import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { TitanClient } from "../../packages/client/dist/index.js";
import {
  addressOf,
  Container,
  compose,
  createNetwork,
  type Project,
  type Service,
  serveNames,
  volumeOf,
} from "./engine.js";
import { buildah, buildImage, type Image, ROOT, run, SANDBOX, standIn } from "./images.js";

const NODES = ["node1", "node2", "node3"];
const INIT = ["init", "after-init"];
const JSON_TYPE = { "content-type": "application/json" };
const started: Container[] = [];
let titan: ReturnType<typeof buildImage>;
let others: Record<string, Image>;

beforeAll(() => {
  createNetwork();
  titan = buildImage();
  const root = standIn("nginx", "prometheus", "env");
  run("install", "-d", "-o", "65534", join(root, "prometheus"));
  others = {
    nginx: { root, User: "0:0", Entrypoint: [] },
    prometheus: { root, User: "65534:65534", Entrypoint: ["prometheus"] },
  };
});

afterEach(async ({ task }) => {
  for (const container of started.splice(0)) {
    if (task.result?.state === "fail") process.stderr.write(`${container.log.slice(-1500)}\n`);
    await container.stop("SIGKILL");
  }
});

function start(project: Project, name: string, overrides?: Service): Container {
  const container = new Container(project, name, others[name] ?? titan, overrides);
  started.push(container);
  return container;
}

function eventually<Result>(check: () => Result | Promise<Result>): Promise<Result> {
  return vi.waitFor(check, { timeout: 90_000, interval: 200 });
}

async function healthy(...nodes: Container[]): Promise<void> {
  for (const node of nodes) {
    await eventually(() => node.isRunning && expect(node.log).toMatch(/\bserving\b/));
    await node.exec(...titan.Healthcheck!.Test.slice(1));
  }
}

async function initialize(project: Project): Promise<void> {
  expect(await start(project, "init").exitCode).toBe(0);
}

async function expectEmpty(node: Container): Promise<void> {
  await eventually(() => expect(node.log).toContain("titan init"));
  await expect(node.exec("titan", "get", "greeting")).rejects.toThrow("this node is empty");
  await expect(node.exec(...titan.Healthcheck!.Test.slice(1))).rejects.toThrow("titan init");
}

async function expectScraped(): Promise<void> {
  const api = async (path: string) => (await fetch(`http://prometheus:9090/api/v1/${path}`)).text();
  await eventually(async () =>
    expect(await api("query?query=count(titan_build_info)")).toContain(',"3"]'),
  );
  expect(await api("rules")).toContain('"name":"Titan');
}

test("the container image adds at most 42.5 MB to its base image, of which 2.5 MB are guides", () => {
  process.stdout.write(`The image adds ${(titan.addedBytes / 1e6).toFixed(1)} MB.\n`);
  expect(titan.addedBytes).toBeGreaterThan(1e6);
  expect(titan.addedBytes).toBeLessThanOrEqual(42.5e6);
});

test.each(["compose", "compose.single", "compose.dev", "compose.prod"])(
  "%s.yaml is valid, builds each image once, mounts existing files and publishes only on loopback",
  (name) => {
    const services = Object.values(compose(`${name}.yaml`, "--profile=*").services);
    const built = services.filter(({ build }) => build).map(({ image }) => image);
    const used = services.map(({ image }) => image).filter((image) => image?.startsWith("titan"));
    expect(built).toEqual([...new Set(used)]);
    const nodes = services.filter(({ ports = [] }) => ports.some(({ target }) => target === 7420));
    expect(new Set(nodes.map((node) => node.mem_limit))).toEqual(new Set([`${2 ** 30}`]));
    for (const { ports = [], volumes = [] } of services) {
      expect(ports.filter((port) => port.host_ip !== "127.0.0.1")).toEqual([]);
      expect(volumes.filter(({ type, source }) => type === "bind" && !existsSync(source))).toEqual(
        [],
      );
    }
  },
);

test.each([
  ["compose.yaml", "proxy", [...INIT, "nginx"]],
  ["compose.yaml", "monitoring", [...INIT, "grafana", "prometheus"]],
  ["compose.prod.yaml", "monitoring", ["grafana", "prometheus", "secrets"]],
])("%s has the profile %s under DistKV's name too", (file, profile, added) => {
  for (const name of [profile, `with-${profile}`]) {
    const { services } = compose(file, `--profile=${name}`);
    expect(new Set(Object.keys(services))).toEqual(new Set([...NODES, ...added]));
  }
});

test.each(["compose", "compose.single", "compose.dev"])(
  "in %s.yaml, a service depends on the exit of init, so that `up --wait` accepts it",
  (name) => {
    const { services } = compose(`${name}.yaml`);
    const conditions = Object.values(services).map((one) => one.depends_on?.["init"]?.condition);
    expect(conditions).toContain("service_completed_successfully");
  },
);

test("without a profile, compose.yaml keeps its released nodes, ports and volumes", () => {
  const { name, services } = compose("compose.yaml");
  expect(new Set(Object.keys(services))).toEqual(new Set([...NODES, ...INIT]));
  const summary = NODES.map((id) => {
    const { ports, volumes } = services[id]!;
    return `${id} ${ports?.[0]?.published} ${name}_${volumes?.[0]?.source}`;
  });
  expect(summary).toEqual([
    "node1 7420 titan_node1",
    "node2 7422 titan_node2",
    "node3 7424 titan_node3",
  ]);
});

test("a single node runs as an arbitrary user on a read-only root file system, and keeps its data", async () => {
  const project = compose("compose.single.yaml");
  const user = "54321:54321";
  const first = start(project, "node1", { user });
  await initialize(project);
  await healthy(first);
  await expect(first.exec("sh", "-c", ": >/file")).rejects.toThrow("Read-only");
  await first.exec("titan", "put", "greeting", "hello");
  await first.exec("titan", "backup", "/tmp/backup");
  expect(await (await fetch("http://node1:7440/")).text()).toContain("console.js");
  expect(await first.stop()).toBe(0);
  expect(statSync(join(volumeOf(project, "node1"), "node.json")).uid).toBe(54321);
  const second = start(project, "node1", { user });
  await healthy(second);
  expect(await second.exec("titan", "get", "greeting")).toBe("hello");
});

test("a node that has lost its volume stays empty, although the next `up` starts init again", async () => {
  const project = { ...compose("compose.single.yaml"), name: "lost" };
  const first = start(project, "node1");
  await initialize(project);
  expect(await first.stop()).toBe(0);
  rmSync(volumeOf(project, "node1"), { recursive: true });
  const second = start(project, "node1");
  await initialize(project);
  await expectEmpty(second);
});

test("the image alone refuses to start, and names both ways out", async () => {
  const volumes = [{ type: "volume", source: "node1", target: "/data" }];
  const node = start({ name: "bare", services: { node1: { volumes } } }, "node1");
  expect(await node.exitCode).toBe(2);
  expect(node.log).toContain("--insecure");
  expect(node.log).toContain("titan certs");
});

test("buildah accepts the platform of the Dockerfile's first stage", () => {
  const dockerfile = readFileSync(join(ROOT, "deploy/docker/Dockerfile"), "utf8");
  const context = join(SANDBOX, "first-stage");
  mkdirSync(context);
  writeFileSync(join(context, "Dockerfile"), dockerfile.slice(0, dockerfile.indexOf("\nCOPY")));
  const imageId = buildah("build", "--quiet", "--build-arg=BASE=scratch", context);
  expect(imageId).toMatch(/^[\da-f]{64}$/);
});

test("the guide's first commands work in a container that has only just started", async () => {
  const guide = readFileSync(join(ROOT, "docs/operate/containers.md"), "utf8");
  const command = /^ +titan (--.*)/m.exec(guide)?.[1]?.split(" ") ?? [];
  const volumes = [{ type: "volume", source: "titan", target: "/data" }];
  const node = start({ name: "guide", services: { node1: { command, volumes } } }, "node1");
  await eventually(() => expect(node.log).not.toBe(""));
  for (const line of guide.match(/(?<=^docker exec titan ).*/gm) ?? []) {
    await node.exec("sh", "-c", line);
  }
  expect(await node.exec("titan", "get", "greeting")).toBe("hello");
});

test("distkv's commands and variables start a cluster, and its seeds alone create none", async () => {
  const trusting = { environment: { TITAN_INSECURE: "true" } };
  const project = { name: "distkv", services: { node1: trusting, node2: trusting } };
  const data = (source: string) => [{ type: "volume", source, target: "/data" }];
  const environment = { SEED_NODES: "node1:8081" };
  const unaware = start(project, "node2", { volumes: data("node2"), environment });
  await expectEmpty(unaware);
  expect(unaware.log).toContain("--compat distkv");
  expect(await unaware.stop()).toBe(0);
  const command = ["./distkv-server", "-node-id=first", "-address=0.0.0.0:8081"];
  const first = start(project, "node1", { volumes: data("node1"), command });
  const second = start(project, "node2", {
    volumes: data("node2"),
    environment: { ...environment, TITAN_COMPAT: "distkv" },
  });
  await healthy(first, second);
  await eventually(() => first.exec("./distkv-client", "-server=localhost:8081", "put", "k", "v"));
  await eventually(async () =>
    expect(await second.exec("./distkv-client", "get", "k")).toBe("Key: k\nValue: v"),
  );
  expect([await second.stop(), await first.stop()]).toEqual([0, 0]);
});

test("startup hooks export settings in order, and a failing hook aborts the start", async () => {
  const source = join(SANDBOX, "hooks");
  mkdirSync(source);
  writeFileSync(join(source, "10 first.sh"), 'ZONE="east$UNSET"; set -- other');
  writeFileSync(join(source, "20.sh"), 'export TITAN_ZONE="$ZONE-1"');
  const project = compose("compose.single.yaml");
  const volumes = [{ type: "bind", source, target: "/docker-entrypoint.d" }];
  const configured = start(project, "node1", { volumes, command: ["--print-config"] });
  expect(await configured.exitCode).toBe(0);
  expect(configured.log).toContain('"east-1"');
  writeFileSync(join(source, "30.sh"), "false; true");
  const failed = start(project, "node1", { volumes });
  expect(await failed.exitCode).toBe(1);
  expect(failed.log).toContain("30.sh exited with status 1");
});

test("the development nodes export traces by each OTLP protocol", async () => {
  const received: Record<string, string> = {};
  const keep = (type: string | undefined, body: string) => (received[`${type}`] += body);
  const http = createServer((call, response) => {
    void text(call).then((body) => {
      keep(call.headers["content-type"], body);
      response.end();
    });
  }).listen(4318, "jaeger");
  const grpc = createHttp2Server((call, response) => {
    void text(call).then((body) => {
      keep(call.headers["content-type"], body);
      response.addTrailers({ "grpc-status": "0" });
      response.writeHead(200, { "content-type": "application/grpc" }).end(Buffer.alloc(5));
    });
  }).listen(4317, "jaeger");
  onTestFinished(() => void [http.close(), grpc.close()]);
  const project = compose("compose.dev.yaml");
  const variables: Record<string, string>[] = [
    {},
    { OTEL_EXPORTER_OTLP_PROTOCOL: "http/json", OTEL_SERVICE_NAME: "orders-store" },
    { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc", OTEL_EXPORTER_OTLP_ENDPOINT: "http://jaeger:4317" },
  ];
  const nodes = variables.map((environment, at) => start(project, NODES[at]!, { environment }));
  await initialize(project);
  await healthy(...nodes);
  for (const name of NODES) await connect(`${name}:7420`).put("traced", name);
  // A stop flushes the spans.
  expect(await Promise.all(nodes.map((node) => node.stop()))).toEqual([0, 0, 0]);
  for (const type of ["x-protobuf", "json", "grpc"])
    expect(received[`application/${type}`]).toContain("titan.put");
  expect(received["application/json"]).toContain("orders-store");
});

test("nginx and Prometheus work with the shipped configuration files", async () => {
  const project = compose("compose.yaml", "--profile=proxy", "--profile=monitoring");
  const nodes = NODES.map((name) => start(project, name));
  start(project, "prometheus");
  // Docker does not resolve the name of a container that is down.
  const stopNames = serveNames("nginx", ["node1"]);
  onTestFinished(async () => void (await stopNames()));
  const command = [...project.services["nginx"]!.command!, "-c", "/etc/nginx/nginx.conf"];
  start(project, "nginx", { command });
  await initialize(project);
  await healthy(...nodes);
  await eventually(async () => expect((await fetch("http://nginx:8090/health")).status).toBe(200));
  await stopNames();
  const stopAllNames = serveNames("nginx", NODES);
  onTestFinished(async () => void (await stopAllNames()));
  const client = connect("nginx:8091");
  // With its key, this exceeds nginx's default limit on a body.
  await client.put("large", "v".repeat(1024 * 1024));
  await fetch("http://nginx:8092/v1/kv/a//b%252F", { method: "PUT", body: "raw" });
  expect(await client.get("a//b%2F")).toBe("raw");
  expect((await fetch("http://nginx:8090/titan/")).status).toBe(403);
  const origin = `http://${addressOf("nginx")}:8090`;
  expect(await (await fetch(`${origin}/titan`)).text()).toContain("console.js");
  const body = JSON.stringify({ watch: { keyspace: "default", prefix: "" } });
  const live = await fetch(`${origin}/titan/api/live`, {
    method: "POST",
    headers: { ...JSON_TYPE, origin },
    body,
  });
  let events = "";
  for await (const chunk of live.body!) {
    events += Buffer.from(chunk).toString();
    if (events.includes('"changes"')) break;
    if (events.includes('"watching"')) await client.put("live", "1");
  }
  expect(events).toContain(btoa("live"));
  await expectScraped();

  await nodes[0]!.stop("SIGKILL");
  await eventually(async () => expect((await fetch(`${origin}/titan/`)).status).toBe(200));
  await eventually(async () => expect((await fetch(`${origin}/health`)).status).toBe(200));
  for (const _ of NODES) {
    expect(await connect("nginx:8091").get("live")).toBe("1");
    expect((await fetch(`${origin}/health`)).status).toBe(200);
  }
});

test("the production nodes require TLS and a token, and load a renewed certificate", async () => {
  const project = compose("compose.prod.yaml", "--profile=monitoring");
  const secret = (name: string) => readFileSync(join(volumeOf(project, "secrets"), name), "utf8");
  expect(await start(project, "secrets").exitCode).toBe(0);
  const [ca, token] = [secret("ca.crt"), secret("root.token")];
  const nodes = NODES.map((name) => start(project, name));
  start(project, "prometheus");
  await expectEmpty(nodes[0]!);
  await nodes[0]!.exec("titan", "init");
  await healthy(...nodes);
  await nodes[0]!.exec("titan", "put", "greeting", "hello");
  await expect(connect("node1:7420").get("greeting")).rejects.toThrow("requires TLS");
  await expect(
    nodes[1]!.exec("env", "-u", "TITAN_TOKEN_FILE", "titan", "get", "greeting"),
  ).rejects.toThrow("send a token");

  expect(await start(project, "secrets").exitCode).toBe(0);
  expect([secret("ca.crt"), secret("root.token")]).toEqual([ca, token]);
  await eventually(() => expect(nodes[0]!.log).toContain("reloaded the TLS files"));
  const headers = { ...JSON_TYPE, authorization: `Bearer ${token.trim()}` };
  const call = request("https://node1:7440/api/session", { ca, method: "POST", headers }).end("{}");
  const [response] = (await once(call, "response")) as [IncomingMessage];
  expect(await json(response)).toMatchObject({ accessMode: "on", isAdmin: true });
  await expectScraped();
});

test("a production node does not inherit the development file's trust in the network", async () => {
  const project = { ...compose("compose.prod.yaml"), name: "without-token" };
  expect(await start(project, "secrets").exitCode).toBe(0);
  const node = start(project, "node1", { environment: { TITAN_ROOT_TOKEN_FILE: "" } });
  expect(await node.exitCode).toBe(2);
  expect(node.log).toContain("--insecure");
});

test("systemd accepts the unit, and titan-node accepts its command line", () => {
  // The validator requires the program to exist.
  const bin = join(SANDBOX, "opt/titan/node_modules/.bin");
  mkdirSync(bin, { recursive: true });
  symlinkSync(join(ROOT, "apps/node/bin/titan-node.js"), join(bin, "titan-node"));
  writeFileSync(join(SANDBOX, "titan.json"), "{}");
  const unit = readFileSync(join(ROOT, "deploy/systemd/titan-node.service"), "utf8")
    .replace("=/opt/", `=${SANDBOX}/opt/`)
    .replace("/etc/titan.json", join(SANDBOX, "titan.json"));
  const path = join(SANDBOX, "titan-node.service");
  writeFileSync(path, unit);
  const verified = spawnSync("systemd-analyze", ["verify", path], { encoding: "utf8" });
  expect(verified).toMatchObject({ status: 0, stderr: "" });
  const printed = run("sh", "-c", `${/^ExecStart=(.*)/m.exec(unit)?.[1]} --print-config`);
  expect(JSON.parse(printed)).toMatchObject({ dataDir: "/var/lib/titan" });
});

function connect(endpoint: string): TitanClient {
  const client = new TitanClient({ endpoints: [endpoint], discovery: false, timeoutMs: 30_000 });
  onTestFinished(() => client.close());
  return client;
}
