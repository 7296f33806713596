/** Causes the failures covered by docs/operate/runbooks.md, and checks their outcomes. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import {
  cpSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { TitanClient } from "@titan/client";
import { inspectFeed, isFeed, readBackup, verifyBackup } from "@titan/client/backup";
import {
  canInstallRelease,
  installRelease,
  lastRelease,
} from "../test/releases/install-release.mjs";
import {
  allServing,
  endNode,
  folder,
  mountDisk,
  NETWORK,
  nodes,
  start,
  startNode,
  stopBackground,
  stopNodes,
  until,
  untilSaid,
} from "./manual-machines.mjs";

const MIB = 1024 * 1024;
const MACHINES = [1, 2, 3].map((number) => NETWORK + number);
const [FIRST] = MACHINES;
const STANDBY = `${NETWORK}4`;
const SMALL_DISKS = MACHINES.slice(0, 2);
const CA_FILE = join(folder, "certs", "ca.crt");

let credentials = { tls: { caFile: CA_FILE }, tokenFile: join(folder, "admin.token") };
let oldServer;
/** What the cluster has acknowledged. Each key is its own value. */
const written = new Set();

async function ask(machine, call, options = {}) {
  const endpoints = [`${machine}:7420`];
  const client = new TitanClient({
    endpoints,
    discovery: false,
    timeoutMs: 60_000,
    ...credentials,
    ...options,
  });
  try {
    return await call(client);
  } finally {
    await client.close();
  }
}

/** @returns why the first node refuses a call, or "OK" */
function answerTo(call, options = {}) {
  return ask(FIRST, call, { ...options, retry: { maxAttempts: 1 } }).then(
    () => "OK",
    (error) => error.reason,
  );
}

async function writeMore() {
  const keys = Array.from({ length: 100 }, (_, at) => `data/${written.size + at}`);
  await ask(FIRST, (client) => Promise.all(keys.map((key) => client.put(key, key))));
  for (const key of keys) written.add(key);
}

async function assertComplete(entries) {
  const found = new Set();
  for await (const entry of entries) {
    const [key, value] = [entry.key, entry.value].map((part) => Buffer.from(part).toString());
    if (key === value) found.add(key);
  }
  assert.deepEqual(found, written);
}

/** The cluster takes writes, and each node serves all that was ever written. */
async function assertServing() {
  await writeMore();
  for (const machine of MACHINES) await ask(machine, (client) => assertComplete(client.scan()));
}

async function assertServingUsersOnly() {
  await assertServing();
  const answer = await answerTo((client) => client.get("greeting"), { tokenFile: undefined });
  assert.equal(answer, "UNAUTHENTICATED");
}

function wipe(machine) {
  const disk = join(folder, machine);
  for (const file of readdirSync(disk)) rmSync(join(disk, file), { recursive: true });
}

async function destroy(machine) {
  await endNode(machine, "SIGKILL");
  wipe(machine);
}

async function loseMajority(...machines) {
  const puts = Array.from({ length: 20 }, (_, at) => ({
    type: "put",
    key: `txn/${at}`,
    value: "",
  }));
  await ask(FIRST, (client) => client.batch(puts));
  // The survivor has the whole transaction, so that the verdict is the same in every run.
  const stale = (client) =>
    Promise.all(puts.map(({ key }) => client.get(key, { consistency: "stale" })));
  await until(async () => !(await ask(FIRST, stale)).includes(undefined));
  await Promise.all(machines.map(destroy));
  // An operator arrives after the survivor has stopped trusting ordinary tokens.
  const read = (client) => client.get("greeting", { consistency: "stale" });
  await until(async () => (await answerTo(read)) === "NOT_SERVING");
}

/** Any node may lead the shard that is written next, so each has to know. */
async function untilDisksFull(count) {
  const isFull = ({ troubles }) => troubles.some(({ kind }) => kind === "full-disk");
  for (const machine of MACHINES) {
    await until(async () => {
      const { nodes: all } = (await ask(machine, (client) => client.status())).cluster;
      const answering = all.filter(({ reachable, state }) => reachable && state !== "left");
      return answering.length === MACHINES.length && answering.filter(isFull).length === count;
    });
  }
}

async function fillDisks(...machines) {
  assert.deepEqual(machines, SMALL_DISKS);
  await ask(FIRST, (client) => client.put("cache/page", "old"));
  for (const machine of machines) {
    const { bavail, bsize } = statfsSync(join(folder, machine));
    writeFileSync(join(folder, machine, "ballast"), Buffer.alloc(bavail * bsize - 200 * MIB));
  }
  await untilDisksFull(machines.length);
}

async function freeDisks() {
  assert.equal(await ask(FIRST, (client) => client.get("cache/page")), undefined);
  for (const machine of SMALL_DISKS) rmSync(join(folder, machine, "ballast"));
  await untilDisksFull(0);
}

/** Sets `$BEFORE` to a time at which the continuous backup has all that was written. */
async function noteTime(profile) {
  const nowMs = Date.now();
  let end;
  await until(async () => {
    const summary = await inspectFeed(join(folder, "changes")).catch(() => undefined);
    end = summary?.intervals.at(-1)?.to;
    return Date.parse(end) > nowMs;
  });
  profile.push(`export BEFORE=${end}`);
}

async function deleteByMistake(profile) {
  await noteTime(profile);
  await start("titan delete --prefix data/", { profile }).ended;
  await writeMore();
}

async function overwriteByMistake(profile) {
  await ask(FIRST, (client) => assertComplete(client.scan()));
  await noteTime(profile);
  const entries = ["data/0", "data/wrong", "outside"].map((key) => ({ key, value: "changed" }));
  await ask(FIRST, (client) => client.putMany(entries));
}

async function assertUndone() {
  await stopBackground();
  const values = await ask(FIRST, (client) => client.getMany(["data/wrong", "outside"]));
  assert.deepEqual(values, [undefined, "changed"]);
  await assertServing();
}

async function assertReplaced() {
  const { cluster } = await ask(FIRST, (client) => client.status());
  const members = cluster.nodes.filter(({ state }) => state !== "left");
  assert.deepEqual(members.map(({ nodeId }) => nodeId).join(), "n1,n2,n4");
  await assertServing();
}

async function assertRenewed() {
  for (const [host, node] of nodes) {
    await untilSaid(node, /reloaded the TLS files/);
    const socket = connect({ host, port: 7420, ca: readFileSync(CA_FILE), ALPNProtocols: ["h2"] });
    await once(socket, "secureConnect");
    const issued = new X509Certificate(readFileSync(join(folder, host, "node.crt")));
    assert.equal(socket.getPeerCertificate().fingerprint256, issued.fingerprint256);
    socket.destroy();
  }
  await assertServing();
}

async function assertRescued() {
  for (const name of ["rescue", "rescue-2"]) {
    await assertComplete(readBackup(join(folder, name)));
    assert.equal((await verifyBackup(join(folder, name))).rescue.verdict, "proved");
  }
}

/** The third node keeps 100 writes and a change of the map that the others lose. */
async function rollBack(machines, profile) {
  const data = (machine) => join(folder, machine, "restored");
  const commands = new Map([...nodes].map(([machine, { command }]) => [machine, command]));
  const restart = (machine) =>
    startNode(machine, commands.get(machine).replace("exec ", ""), profile);
  // The copies are kept off the machines' small disks.
  const copy = (machine) => join(folder, `copy-of-${machine}`);
  for (const machine of machines) nodes.get(machine).child.kill("SIGSTOP");
  await sleep(200);
  for (const machine of machines) copyFiles(data(machine), copy(machine));
  for (const machine of machines) nodes.get(machine).child.kill("SIGCONT");
  await writeMore();
  await ask(MACHINES[2], (client) => client.admin.createKeyspace("lost"));
  await ask(MACHINES[2], (client) => assertComplete(client.scan()));
  await endNode(MACHINES[2], "SIGTERM");
  await Promise.all(machines.map((machine) => endNode(machine, "SIGKILL")));
  for (const machine of machines) {
    rmSync(data(machine), { recursive: true });
    copyFiles(copy(machine), data(machine));
    restart(machine);
  }
  await allServing();
  // Every shard must have elected a leader, or the third node might win.
  await ask(FIRST, (client) => client.scan({ prefix: "none/" })[Symbol.asyncIterator]().next());
  restart(MACHINES[2]);
  await until(async () => {
    const { cluster } = await ask(FIRST, (client) => client.status());
    const forks = cluster.nodes
      .flatMap(({ troubles }) => troubles)
      .filter(({ kind }) => kind === "forked-map" || kind === "forked-replica");
    return forks.length === cluster.shards.length + 1;
  });
}

function copyFiles(from, to) {
  cpSync(from, to, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
}

async function assertMerged() {
  await ask(FIRST, (client) => assertComplete(client.keyspace("forked").scan()));
  await assertServing();
}

async function untilCaughtUp(standby) {
  await writeMore();
  const writtenMs = Date.now();
  const root = { tokenFile: join(folder, "root.token") };
  await until(async () => {
    const { cluster } = await ask(standby, (client) => client.status(), root);
    return Date.parse(cluster.standby.moment) > writtenMs + 1_000;
  });
}

/** The follower and the restorer die too, since the promotion must not depend on them. */
async function loseSite() {
  await Promise.all([...MACHINES.map(destroy), stopBackground()]);
}

async function assertPromoted() {
  await ask(STANDBY, (client) => assertComplete(client.scan()));
  const anonymous = ask(STANDBY, (client) => client.get("greeting"), { tokenFile: undefined });
  await assert.rejects(anonymous, { reason: "UNAUTHENTICATED" });
}

function startOldNode(machine, profile) {
  const nodeId = `n${MACHINES.indexOf(machine) + 1}`;
  startNode(machine, `"${oldServer}" --node-id ${nodeId} --peers $PEERS`, profile);
}

async function startLastRelease(profile) {
  await stopNodes();
  oldServer = installRelease(lastRelease(), join(folder, "last-release")).server;
  for (const machine of MACHINES) {
    wipe(machine);
    startOldNode(machine, profile);
  }
  await allServing();
  credentials = {};
  written.clear();
  await writeMore();
}

/** The page says that a rollback is still possible, since this release adds no feature level. */
async function assertUpgraded(profile) {
  await assertComplete(readBackup(join(folder, "upgraded")));
  await assertServing();
  for (const machine of MACHINES) {
    await endNode(machine, "SIGTERM");
    startOldNode(machine, profile);
    await allServing();
    await assertServing();
  }
}

/** @returns steps for the runbooks' comments, and by section its check or why it cannot run */
export function prepareRunbooks(nodeProfile, profile) {
  // The runbooks must also work after a split. Replicas move one after the other, so few shards
  // save time.
  nodeProfile.push("export TITAN_SHARDS=4");
  const hasDisks = SMALL_DISKS.every((machine) => mountDisk(machine, 400 * MIB));
  return {
    events: [
      [/^# just after the time \$BEFORE, someone deletes/, () => deleteByMistake(profile)],
      [/^# just after the time \$BEFORE, a bad release/, () => overwriteByMistake(profile)],
      [/^# the node on (\S+) has died$/, destroy],
      [/^# the nodes on (\S+) and (\S+) are lost for good$/, loseMajority],
      [/^# the disks of (\S+) and (\S+) have filled up$/, fillDisks],
      [/^# the disks of (\S+) and (\S+) were rolled back$/, (...two) => rollBack(two, nodeProfile)],
      [/^# the disks have room again$/, freeDisks],
      [/^# the backup (\S+) has begun$/, (name) => until(() => isFeed(join(folder, name)))],
      [/^# the standby on (\S+) has caught up$/, untilCaughtUp],
      [/^# the site of .* is lost$/, loseSite],
      [/^# .* run a cluster of [\d.]+$/, () => startLastRelease(nodeProfile)],
    ],
    outcomes: new Map([
      ["Prepare", assertServingUsersOnly],
      ["Wrong delete", assertUndone],
      ["Lost node", assertReplaced],
      ["Full disk", assertServing],
      ["Certificates", assertRenewed],
      ["Lost majority", assertRescued],
      ["Restore", assertServingUsersOnly],
      ["Forked history", assertMerged],
      ["Lost site", assertPromoted],
      ["Upgrade", () => assertUpgraded(nodeProfile)],
    ]),
    skipped: new Map([
      ...(hasDisks ? [] : [["Full disk", "mounting a tmpfs is not allowed here"]]),
      ...(canInstallRelease(lastRelease()) ? [] : [["Upgrade", "the last release is not in git"]]),
    ]),
  };
}
