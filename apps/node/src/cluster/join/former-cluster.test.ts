import { TcpTransport } from "@titan/raft/transport";
import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { splitAddress } from "../../model/settings/host-port.js";
import { nodePorts } from "../../model/store-ports.js";
import { callerFromFormerCluster } from "./enter-cluster.js";
import { reservePort } from "./reserved-port.js";

const { clock, random } = nodePorts();
const deps = { clock, random, logger: silentLogger, signal: new AbortController().signal };

test("an empty node detects a cluster that still dials it, and stops listening when aborted", async () => {
  const reserved = await reservePort("0.0.0.0:0");
  const { port } = splitAddress(reserved.address);
  const ports = { clock, random };
  const init = { nodeId: 2, cluster: "former", listen: "127.0.0.1:0", ports };
  const member = new TcpTransport(init, { peers: { 1: `127.0.0.1:${port}` } });
  const ignore = (): undefined => undefined;
  const handler = { onFrame: ignore, onPeerState: ignore, onStream: () => Promise.resolve() };
  await member.start(handler);
  try {
    expect(await callerFromFormerCluster(reserved, deps)).toMatch(/127\.0\.0\.1$/);
  } finally {
    await member.close();
  }
  const signal = AbortSignal.abort();
  expect(await callerFromFormerCluster(reserved, { ...deps, signal })).toBeUndefined();
  await expect(reservePort(`127.0.0.1:${port}`)).rejects.toThrow("EADDRINUSE");
  await reserved.release();
});

test("a node on loopback does not listen for a former cluster", async () => {
  // An address at which nobody can listen: it is not even tried.
  const port = {
    address: "127.0.0.1:none",
    accept: () => undefined,
    release: () => Promise.resolve(),
  };
  expect(await callerFromFormerCluster(port, deps)).toBeUndefined();
});
