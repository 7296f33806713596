/** Transfers between a client and one node that is far from it. */
import { once } from "node:events";
import { mkdtemp, readFile } from "node:fs/promises";
import { connect, type IncomingHttpStatusHeader } from "node:http2";
import { join } from "node:path";
import { KvServiceDefinition } from "@titan/proto";
import { freeAddress, TcpProxy, TestAuthority } from "@titan/testkit";
import { createChannel, createClient } from "nice-grpc";
import { importFrom } from "../../checkout.js";
import type { Call } from "../../load.js";
import { Titan } from "../servers/titan.js";
import {
  atDistance,
  type Client,
  LARGE_VALUE,
  positionNow,
  ROWS,
  ROWS_BYTES,
  rateOf,
  rateOfCalls,
  rateOfRows,
  type Transfers,
  watchRows,
  writeRows,
} from "../transfers.js";

const CALLERS = 16;
const { prefix } = ROWS;

export const distantClient = atDistance(async (transfers) => {
  await measureCalls(transfers);
  await measureTls(transfers);
  await measureRows(transfers);
});

async function startNode({ stage, delayMs }: Transfers, args: string[] = [], caFile?: string) {
  const weather = () => ({ isBlocked: false, delayMs });
  const distant = async (target: string) =>
    stage.use(await TcpProxy.listen({ target, weather })).address;
  const apiAddress = await freeAddress();
  const titan = await Titan.start(stage, [...args, "--api-addr", apiAddress], 1);
  const [grpc, api] = [await distant(titan.first.address), await distant(apiAddress)];
  const options = caFile === undefined ? {} : { tls: { caFile } };
  const far = await titan.connect({ ...options, endpoints: [grpc], discovery: false });
  await far.status();
  return { near: await titan.connect(options), far, grpc, api };
}

async function request(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  if (!response.ok) throw new Error(await response.text());
  return Buffer.from(await response.arrayBuffer()).toString("latin1");
}

async function measureCalls(transfers: Transfers): Promise<void> {
  const { stage, record } = transfers;
  const { far, grpc, api } = await startNode(transfers);
  const kv = createClient(KvServiceDefinition, stage.use(createChannel(grpc)));
  const put: Call = (at) => far.put(`${at}`, LARGE_VALUE);
  await record("Puts, one at a time", () => rateOfCalls(put, 1));
  const calls: Record<string, Call> = {
    Puts: put,
    Gets: (at) => far.get(`${at}`),
    "Puts in plain gRPC": (at) => kv.put({ key: Buffer.from(`${at}`), value: LARGE_VALUE }),
    "Puts in HTTP/1.1": (at) =>
      request(`http://${api}/v1/kv/${at}`, { method: "PUT", body: LARGE_VALUE }),
    "Gets in HTTP/1.1": (at) => request(`http://${api}/v1/kv/${at}`),
  };
  for (const [title, call] of Object.entries(calls))
    await record(title, () => rateOfCalls(call, CALLERS));
  await record("`putMany`", () => rateOf(ROWS_BYTES, () => writeRows(far)));
  await stage.close();
}

async function measureTls(transfers: Transfers): Promise<void> {
  const { stage, record } = transfers;
  const authority = await TestAuthority.create(stage.settings.directory);
  const { tlsCertFile, tlsKeyFile, tlsCaFile } = await authority.node();
  const args = ["--tls-cert-file", tlsCertFile, "--tls-key-file", tlsKeyFile];
  const { far, api } = await startNode(transfers, [...args, "--tls-ca-file", tlsCaFile], tlsCaFile);
  const session = connect(`https://${api}`, {
    ca: await readFile(tlsCaFile),
    maxSessionMemory: 100,
  });
  const calls: Record<string, Call> = {
    "Puts with TLS": (at) => far.put(`${at}`, LARGE_VALUE),
    "Gets with TLS": (at) => far.get(`${at}`),
    "Puts in HTTP/2 with TLS": async (at) => {
      const stream = session.request({ ":method": "PUT", ":path": `/v1/kv/${at}` });
      const [headers] = await once(stream.end(LARGE_VALUE).resume(), "response");
      const status = (headers as IncomingHttpStatusHeader)[":status"] ?? 0;
      if (status >= 300) throw new Error(`a put has failed with status ${status}`);
    },
  };
  for (const [title, call] of Object.entries(calls))
    await record(title, () => rateOfCalls(call, CALLERS));
  session.on("error", () => undefined).close();
  await stage.close();
}

async function measureRows(transfers: Transfers): Promise<void> {
  const { record } = transfers;
  const { near, far } = await startNode(transfers);
  const from = await positionNow(near);
  await writeRows(near);
  await record("Scan", () => rateOfRows(far.entries({ prefix })));
  const snapshot = await far.snapshot();
  await record("Scan of a snapshot", () => rateOfRows(snapshot.entries({ prefix })));
  await snapshot.release();
  await record("Watch", () => rateOfRows(watchRows(far, from)));
  await measureBackups(transfers, near, far);
}

async function measureBackups(transfers: Transfers, near: Client, far: Client): Promise<void> {
  const { stage, record } = transfers;
  const library = await importFrom(stage.settings.checkout, "packages/client/dist/backup/index.js");
  const directory = await mkdtemp(join(stage.settings.directory, "backups-"));
  const [full, feed] = [join(directory, "full"), join(directory, "feed")];
  const copy = (title: string, run: () => Promise<unknown>) =>
    record(title, () => rateOf(ROWS_BYTES, run));
  await copy("Backup", () => library.backup(far, full));
  const target = await startNode(transfers);
  await copy("Restore", () => library.restore(target.far, full));
  await library.followBackup(
    near,
    feed,
    until(({ isRestorable }) => isRestorable),
  );
  const standby = await startNode(transfers, ["--standby"]);
  await copy("First load of a standby", () =>
    library.followRestore(
      standby.far,
      feed,
      until(({ phase }) => phase === "following"),
    ),
  );
  await writeRows(near);
  await copy("Changes to a continuous backup", () =>
    library.followBackup(
      far,
      feed,
      until(({ changes }) => changes >= ROWS.count),
    ),
  );
}

/** The options that stop a follower once it reports that it is done. */
function until<Progress>(isDone: (progress: Progress) => boolean) {
  const done = new AbortController();
  return {
    signal: done.signal,
    onProgress: (progress: Progress) => isDone(progress) && done.abort(),
  };
}
