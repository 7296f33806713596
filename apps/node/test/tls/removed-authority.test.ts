/** A node keeps no Raft connection that may rely on a removed CA or an expired certificate. */
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { connect } from "node:tls";
import { TestAuthority } from "@titan/testkit";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { settingsSchema } from "../../src/model/settings/settings.js";
import { type NodeTls, openTls } from "../../src/security/tls/node-tls.js";
import { loggerInto, TlsRig, until } from "./rig.js";

const rig = new TlsRig();
afterAll(() => rig.close());
const [old, next] = [
  await TestAuthority.create(rig.directory),
  await TestAuthority.create(rig.directory),
];
const clock = { schedule: () => () => {}, monotonicMs: () => 0 };

async function open(issuer: TestAuthority, tlsCaFile: string, wallMs = Date.now): Promise<NodeTls> {
  writeFileSync(tlsCaFile, old.pem + next.pem);
  const settings = settingsSchema.parse({ ...(await issuer.node()), tlsCaFile });
  return (await openTls(settings, { clock, logger: loggerInto([]), files: { readFile, wallMs } }))!;
}

/** Resolves with both ends of a new connection. */
async function link(from: NodeTls, to: NodeTls): Promise<Socket[]> {
  const accepted = Promise.withResolvers<Socket>();
  const security = to.raftSecurity();
  const server = createServer((raw) => security.accept(raw, accepted.resolve));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { address: host, port } = server.address() as AddressInfo;
  const dialled = connect({ ...from.raftSecurity().dialOptions(host), host, port });
  onTestFinished(() => {
    dialled.destroy();
    server.close();
  });
  return [dialled, await accepted.promise].map((end) => end.on("error", () => {}).resume());
}

test.each(["incoming", "outgoing"])("removing a CA closes an %s connection", async (direction) => {
  const caFile = join(rig.directory, `${direction}.crt`);
  const node = await open(next, caFile);
  const peer = await open(old, join(rig.directory, `${direction}-peer.crt`));
  const ends = await (direction === "incoming" ? link(peer, node) : link(node, peer));

  writeFileSync(caFile, next.pem + old.pem);
  await node.reload();
  expect(ends.map((end) => end.destroyed)).toEqual([false, false]);

  copyFileSync(next.caFile, caFile);
  await node.reload();
  await until(() => ends.every((end) => end.destroyed));
  expect((await link(node, node)).map((end) => end.destroyed)).toEqual([false, false]);
});

test.each(["incoming", "outgoing"])(
  "the expiry of the peer's certificate closes an %s connection",
  async (direction) => {
    let nowMs = Date.now();
    const node = await open(next, join(rig.directory, `${direction}-expiry.crt`), () => nowMs);
    const peer = await open(next, join(rig.directory, `${direction}-expiry-peer.crt`));
    const ends = await (direction === "incoming" ? link(peer, node) : link(node, peer));
    const { certificateExpiresAtMs, caExpiresAtMs = Infinity } = peer.stats();

    nowMs = Math.min(certificateExpiresAtMs, caExpiresAtMs);
    await node.reload();
    expect(ends.map((end) => end.destroyed)).toEqual([false, false]);

    nowMs += 1;
    await node.reload();
    await until(() => ends.every((end) => end.destroyed));
    expect((await link(node, peer)).map((end) => end.destroyed)).toEqual([false, false]);
  },
);
