/** Opens the ports for clients: gRPC, and the HTTP API and the console if they have an address. */

import { hostname } from "node:os";
import { ReceiveWindows } from "@titan/platform";
import type { HelloRequest, HelloResponse } from "@titan/proto";
import type { ResentWrites } from "../calls/rpc/resent-writes.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import type { NodeIdentity } from "../cluster/join/node-identity.js";
import type { ReservedPort } from "../cluster/join/reserved-port.js";
import { HTTP2_WINDOW_BYTES } from "../model/http2-window.js";
import { started } from "../model/kv/kv-error.js";
import type { Self } from "../model/map/genesis.js";
import { advertisedAddress } from "../model/settings/addresses.js";
import type { Settings } from "../model/settings/settings.js";
import type { NodeTls } from "../security/tls/node-tls.js";
import type { WebConsole } from "./console/web-console.js";
import { createCallPath, type HandlerSetup } from "./contract-handlers.js";
import { type GrpcServer, listenGrpc } from "./grpc/grpc-server.js";
import { HealthState } from "./grpc/health-service.js";
import { SERVED_NAMES } from "./grpc/reflection-service.js";
import type { ApiPort } from "./http/api-port.js";
import type { NodeExtension } from "./node-extension.js";

export interface FrontendSetup extends Omit<HandlerSetup, "hello"> {
  readonly identity: NodeIdentity;
  readonly tls: NodeTls | undefined;
  readonly raftPort: ReservedPort;
  readonly resent: ResentWrites;
  readonly failure: StoreFailure;
  readonly extension?: NodeExtension | undefined;
  readonly hello: (request: HelloRequest, self: Self) => HelloResponse;
}

export interface Frontends {
  /** This node, as others should know it. */
  readonly self: Self;
  readonly health: HealthState;
  readonly server: GrpcServer;
  readonly api: ApiPort | undefined;
  readonly webConsole: WebConsole | undefined;
}

const MAX_HEALTH_WATCHERS = 1024;

/** @throws NodeError, and then leaves no port open */
export async function openFrontends(setup: FrontendSetup): Promise<Frontends> {
  const { settings, identity, raftPort, tls, extension } = setup;
  const { uploads } = setup.budgets;
  const windows = new ReceiveWindows({
    clock: setup.ports.clock,
    baseBytes: HTTP2_WINDOW_BYTES,
    poolBytes: uploads.fullBytes / 2,
    load: () => setup.admission.load,
  });
  const names = [...SERVED_NAMES, ...(extension?.schema.serviceNames ?? [])];
  const health = new HealthState(names, MAX_HEALTH_WATCHERS);
  setup.failure.guard(health, [setup.admission, setup.adminAdmission]);
  let self: Self | undefined;
  const path = createCallPath({
    ...setup,
    hello: (request) => setup.hello(request, started(self)),
  });
  const extra = extension && { schema: extension.schema, methods: extension.methods(path) };
  const grpcDeps = { uploads, windows, tls, extra, ports: setup.ports, pipelines: path.pipelines };
  const server = await listenGrpc(settings.grpcAddr, path.handlers, health, settings, grpcDeps);
  let api: ApiPort | undefined;
  let webConsole: WebConsole | undefined;
  try {
    self = selfOf(settings, identity, { grpc: server.address, raft: raftPort.address });
    const { id: nodeId, grpcAddr } = self;
    if (settings.apiAddr !== undefined) {
      const { openApi } = await import("./open-api.js");
      api = await openApi(settings.apiAddr, path, { ...setup, uploads, windows, health, grpcAddr });
    }
    if (settings.consoleAddr !== undefined) {
      const { WebConsole } = await import("./console/web-console.js");
      const deps = { ...setup, ...path, clock: setup.ports.clock, nodeId, grpcAddr };
      webConsole = await WebConsole.open(settings.consoleAddr, deps);
    }
    return { self, health, server, api, webConsole };
  } catch (error) {
    await Promise.allSettled([server.close(0), api?.close(0)]);
    throw error;
  }
}

function selfOf(
  settings: Settings,
  { nodeId, joinToken }: NodeIdentity,
  bound: { readonly grpc: string; readonly raft: string },
): Self {
  // The other founders dial the addresses in `--peers`, so those are the ones to advertise.
  const listed = settings.peers.find(({ id }) => id === nodeId);
  const given = {
    grpc: settings.advertiseGrpcAddr ?? listed?.grpcAddr,
    raft: settings.advertiseRaftAddr ?? listed?.raftAddr,
  };
  return {
    id: nodeId,
    joinToken,
    grpcAddr: advertisedAddress(bound.grpc, given.grpc, hostname()),
    raftAddr: advertisedAddress(bound.raft, given.raft, hostname()),
    zone: settings.zone,
    weight: settings.weight,
  };
}
