/** Starts a member on injected ports: opens its log and host, and bootstraps, joins or restarts. */

import { closeAfter, guardListener, reasonOf } from "@titan/platform";
import { isEmpty } from "../host/group/bootstrap.js";
import { OBSERVER_METHODS } from "../host/guarded-observer.js";
import type { HostObserver } from "../host/observer.js";
import type { HostPorts } from "../host/ports.js";
import { RaftHost } from "../host/raft-host.js";
import { HostDirectory } from "../host/snapshot/host-directory.js";
import type { Transport } from "../transport/transport.js";
import type { WalPorts } from "../wal/ports.js";
import { RaftWal } from "../wal/raft-wal.js";
import { type Call, Calls } from "./calls.js";
import { Channel } from "./channel.js";
import { membershipRefused } from "./errors.js";
import { idTaken } from "./leader.js";
import { ServiceMachine } from "./machine.js";
import type { Settings } from "./options.js";
import { pack } from "./packet.js";
import { RunningService } from "./running-service.js";

export interface ServiceDeps {
  readonly ports: WalPorts & HostPorts;
  readonly transport: Transport;
  /** Finds the ID of the node at an address. A `RaftServiceError` ends the attempts. */
  identify(address: string): Promise<number>;
  /** Returns a function that measures the free space of a directory. */
  readonly freeBytesOf?: (directory: string) => () => Promise<number>;
}

const GROUP = 1;
/**
 * The bytes that an entry may need in addition to its command. The largest header is the list of
 * initial members.
 */
const HEADER_BYTES = 32 * 1024;
const REFUSAL = /RAFT_SERVICE_MEMBERSHIP_REFUSED: (.*)/s;

export async function startService(deps: ServiceDeps, settings: Settings): Promise<RunningService> {
  const { ports } = deps;
  const { fileSystem, clock, random } = ports;
  const { nodeId, peers, join } = settings;
  const directory = fileSystem.resolve?.(settings.directory) ?? settings.directory;
  const channel = new Channel(deps.transport);
  const calls = new Calls(clock, settings);
  let service: RunningService | undefined;
  const onChange = guardListener("onChange", settings.onChange ?? (() => undefined));
  const changed = {
    state: coalesced(ports, () => service?.status().state === "running" && onChange()),
    roster: coalesced(ports, () => service?.onMembersChanged()),
  };
  if (settings.onChange === undefined) changed.state = () => undefined;
  const machine = new ServiceMachine(settings, (what) => changed[what]());
  const observer = hostObserver(settings, changed.roster, () =>
    ports.defer(() => service?.fail(host?.group(GROUP)?.failure)),
  );
  const log = await RaftWal.open(fileSystem.join(directory, "log"), ports, settings.log);
  let snapshots: HostDirectory | undefined;
  let host: RaftHost | undefined;
  const closeFiles = (): Promise<void> => {
    if (host === undefined) snapshots?.release();
    return log.close();
  };
  const release = () => closeAfter({ close: closeFiles }, () => (host ?? channel).close());
  const open = async (started: RaftHost): Promise<RunningService> => {
    const { compaction = {}, maxCommandBytes } = settings;
    const room = Math.min(HEADER_BYTES, log.maxBatchBytes >> 3);
    const group = await started.openGroup({
      group: GROUP,
      stateMachine: machine,
      founders: peers && { voters: Object.keys(peers).map(Number) },
      options: { compaction, maxEntryBytes: maxCommandBytes + room },
    });
    const member = { settings, group, machine, channel, random };
    service = new RunningService({ ...member, clock, calls, host: started, release });
    service.onMembersChanged();
    return service;
  };
  try {
    snapshots = new HostDirectory(fileSystem, directory);
    const freeBytes = deps.freeBytesOf?.(snapshots.systemPath);
    const parts = { nodeId, log, transport: channel, ports, snapshots };
    const options = { ...settings.host, observer };
    host = await RaftHost.start({ ...parts, ...(freeBytes && { freeBytes }) }, options);
    if (join === undefined || !isEmpty(log.storage(GROUP))) return await open(host);
    // Open the group only once the ID is known to be unused, because a member that has lost its
    // disk must not vote.
    const joining = { name: `joining through ${join}`, timeoutMs: settings.joinTimeoutMs };
    await calls.run(joining, (call) => seekAdmission(call, { deps, settings, calls, channel }));
    const admitted = await open(host);
    const name = `catching up at ${settings.address}, where all members must reach this one,`;
    await calls.run({ ...joining, name }, (call) => admitted.finishJoining(call));
    return admitted;
  } catch (error) {
    await (service?.close() ?? release()).catch(() => undefined);
    throw error;
  }
}

/** Adds the service's own reactions to the observer that the program gave for the host. */
function hostObserver(
  settings: Settings,
  onMembersChanged: () => void,
  onFailed: () => void,
): HostObserver {
  const names = Object.keys(OBSERVER_METHODS) as (keyof HostObserver)[];
  return {
    ...Object.fromEntries(names.map((name) => [name, settings.host.observer[name]])),
    onGroupEvent: (group, event) => {
      if (["configuration-changed", "snapshot-restored"].includes(event.type)) onMembersChanged();
      settings.host.observer.onGroupEvent?.(group, event);
    },
    // The service reports these two failures, so the host's default warnings are left out.
    onGroupFailed: (group, error) => {
      onFailed();
      settings.observer.onGroupFailed?.(group, error);
    },
    onLogFailed: (error) => settings.observer.onLogFailed?.(error),
  };
}

async function seekAdmission(
  call: Call,
  parts: { deps: ServiceDeps; settings: Settings; calls: Calls; channel: Channel },
): Promise<void> {
  const { deps, calls, channel } = parts;
  const { nodeId, address, join = "" } = parts.settings;
  const seed = await calls.retry(call, () => deps.identify(join));
  if (seed === nodeId) throw idTaken(nodeId);
  channel.setPeer(seed, join);
  await calls.retry(call, async () => {
    try {
      const stream = await channel.openStream(seed, pack({ address }));
      await stream.end();
    } catch (error) {
      const [, refusal] = REFUSAL.exec(reasonOf(error)) ?? [];
      throw refusal === undefined ? error : membershipRefused(refusal);
    }
  });
}

/** Returns a function that schedules `run`. All calls made before it runs share that one run. */
function coalesced(ports: HostPorts, run: () => unknown): () => void {
  let isDue = false;
  return () => {
    if (isDue) return;
    isDue = true;
    ports.defer(() => {
      isDue = false;
      run();
    });
  };
}
