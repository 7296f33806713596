/** A simulated machine that runs a member of a service, and reaches others only by their address. */

import type { Service } from "../service/api.js";
import { resolveOptions, type ServiceOptions } from "../service/options.js";
import { startService } from "../service/start-service.js";
import { SeededRandom } from "../testing/seeded-random.js";
import { transportError } from "../transport/errors.js";
import type { OutgoingStream } from "../transport/transport.js";
import { SimNode } from "./sim-node.js";
import { SimTransport } from "./sim-transport.js";
import type { SimWorld } from "./sim-world.js";

export class ServiceNode<State, Command, Result> extends SimNode {
  address: string;
  /** Set while the member is open. */
  service: Service<State, Command, Result> | undefined;
  /** The function that each new process runs. */
  main: () => void = () => undefined;
  readonly #random: SeededRandom;

  constructor(world: SimWorld, id: number) {
    super(world, id, false);
    this.address = `node${id}:1`;
    this.#random = new SeededRandom(world.seed, 3000 + id);
    world.nodes.set(id, this);
  }

  override start(): void {
    if (this.isRunning) return;
    this.isRunning = true;
    this.disk.restart();
    this.world.trace.log(() => `node ${this.id} starts at ${this.address}`);
    this.process.after(0, this.main);
  }

  override crash(power: boolean): void {
    super.crash(power);
    this.service = undefined;
  }

  /** Opens the member in the current process. */
  async open(
    options: Omit<ServiceOptions<State, Command, Result>, "nodeId" | "directory">,
  ): Promise<Service<State, Command, Result>> {
    const { process, id: nodeId, address } = this;
    const { epoch } = process;
    const ports = {
      ...this.ports(this.#random),
      clock: {
        ...process.clock,
        // The end of a stream can resume code of a dead process, so that code's timers must not
        // fire.
        schedule: (delayMs: number, run: () => void) =>
          process.clock.schedule(delayMs, () => epoch === process.epoch && run()),
      },
    };
    const identify = async (at: string): Promise<number> => {
      const id = nodeAt(this.world, at);
      if (id === undefined) throw new Error(`${at} refuses connections`);
      return id;
    };
    const transport = new AddressedTransport(this.world, this);
    this.transport = transport;
    const settings = resolveOptions({ nodeId, directory: "/data", address, ...options });
    const service = await startService({ ports, transport, identify }, settings);
    this.service = service as Service<State, Command, Result>;
    return this.service;
  }
}

function nodeAt({ nodes }: SimWorld, address: string | undefined): number | undefined {
  return [...nodes.values()].find((one) => one instanceof ServiceNode && one.address === address)
    ?.id;
}

class AddressedTransport extends SimTransport {
  readonly #world: SimWorld;
  readonly #addresses = new Map<number, string>();
  /**
   * The generation of the connection to each peer, as it would be if the peer's address were right.
   */
  readonly #generations = new Map<number, number | undefined>();

  constructor(world: SimWorld, { id, process }: SimNode) {
    super(world.network, id, process);
    this.#world = world;
  }

  override setPeer(peer = 0, address = ""): void {
    this.#addresses.set(peer, address);
    this.process.after(0, () => this.hearOf(peer, this.#generations.get(peer)));
  }

  override removePeer(peer = 0): void {
    this.setPeer(peer);
  }

  override hearOf(peer: number, generation: number | undefined): void {
    this.#generations.set(peer, generation);
    super.hearOf(peer, this.#reaches(peer) ? generation : undefined);
  }

  override async openStream(to: number, header: Uint8Array): Promise<OutgoingStream> {
    if (this.#reaches(to)) return super.openStream(to, header);
    throw transportError("RAFT_TRANSPORT_UNREACHABLE", `node ${to} is not at that address`);
  }

  #reaches(peer: number): boolean {
    return nodeAt(this.#world, this.#addresses.get(peer)) === peer;
  }
}
