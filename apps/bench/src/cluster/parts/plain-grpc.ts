/**
 * Plain gRPC calls over many connections with one call each, so that no client can batch. The load
 * comes from h2load (Debian's package nghttp2-client), which repeats one request.
 */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { PutRequest } from "@titan/proto";
import { KEYS, pick, VALUE } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import type { Servers } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";
import { versusEtcd } from "../versus.js";

const CONNECTIONS = 256;
const CALLS_PER_SECOND_OF_SAMPLE = 10_000;
const WARM_UP_SAMPLES = 2;
const KEY = pick(KEYS, 0);
/** A gRPC frame's header. A failed call has no frame. */
const HEADER_BYTES = 5;

/** Both contracts have the key in field 1, and the value in field 2. */
const REQUESTS = {
  put: { message: { key: KEY, value: VALUE }, responseBytes: HEADER_BYTES + 2 },
  get: { message: { key: KEY }, responseBytes: HEADER_BYTES + VALUE.length },
};
const LOADS = [
  { name: "Plain gRPC put, 256 connections", work: "put", target: "leader" },
  { name: "Plain gRPC get, 256 connections", work: "get", target: "leader" },
  { name: "The same put, sent to a follower", work: "put", target: "follower" },
] as const;

interface Subject extends Record<"leader" | "follower" | "put" | "get", string> {
  readonly pids: readonly number[];
}

export const plainGrpc: Part = async (stage) => {
  const { directory, ms } = stage.settings;
  const titan = await Titan.start(stage);
  const shards = await titan.loadKeys();
  await (await titan.connect()).admin.pauseBalancer();
  const leader = pick(await titan.leaders(), pick(shards, 0));
  const subjects = new Map<string, Subject>();
  const methods = { put: "titan.v1.KvService/Put", get: "titan.v1.KvService/Get" };
  subjects.set("Titan", { pids: titan.pids, ...targetsOf(titan.nodes, leader), ...methods });
  const etcd = await Etcd.start(stage);
  if (etcd !== undefined) {
    const targets = targetsOf(etcd.members, await etcd.leader());
    const calls = { put: "etcdserverpb.KV/Put", get: "etcdserverpb.KV/Range" };
    subjects.set("etcd", { pids: etcd.pids, ...targets, ...calls });
  }
  const calls = Math.max(CONNECTIONS, Math.round((ms / 1_000) * CALLS_PER_SECOND_OF_SAMPLE));
  const workloads = [];
  for (const { name, work, target } of LOADS) {
    const { message, responseBytes } = REQUESTS[work];
    const file = join(directory, work);
    await writeFile(file, frameOf(PutRequest.encode(PutRequest.fromPartial(message)).finish()));
    const stores = new Map<string, Servers>();
    for (const [store, subject] of subjects) {
      const url = `http://${subject[target]}/${subject[work]}`;
      const run = () => h2load(url, file, calls, responseBytes);
      for (let sample = 0; sample < WARM_UP_SAMPLES; sample += 1) await run();
      stores.set(store, { pids: subject.pids, run });
    }
    workloads.push({ name, stores });
  }
  return versusEtcd(stage, workloads);
};

function targetsOf<Member extends { address: string }>(all: readonly Member[], leader: Member) {
  const followers = all.filter((member) => member !== leader);
  return { leader: leader.address, follower: pick(followers, 0).address };
}

function frameOf(message: Uint8Array): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

async function h2load(url: string, file: string, calls: number, responseBytes: number) {
  const args = ["-n", String(calls), "-c", String(CONNECTIONS), "-m", "1", "-d", file];
  args.push("-H", "content-type: application/grpc", "-H", "te: trailers", url);
  const { stdout } = await promisify(execFile)("h2load", args);
  const received = Number(/\((\d+)\) data/.exec(stdout)?.[1]);
  const hasSucceeded = stdout.includes(` ${calls} succeeded`) && received >= calls * responseBytes;
  if (!hasSucceeded) throw new Error(`calls to ${url} failed:\n${stdout}`);
  return { calls, opsPerSecond: Number(/([\d.]+) req\/s/.exec(stdout)?.[1]) };
}
