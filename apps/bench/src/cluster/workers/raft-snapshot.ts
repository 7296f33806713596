/** A large snapshot that is cut off again and again on its way to a new member, while others work. */
import type { OutgoingStream, Transport } from "@titan/raft/transport";
import { median } from "../../figures.js";
import { measure, pick } from "../load.js";
import { openGroup, type Place, startTrio, Tally } from "./raft-trio.js";

const GROUP = 7;
const CALLERS = 16;
const CUTS = 20;
const PIECE_BYTES = 1024 * 1024;

/** A state of `pieces` MiB. */
class Large extends Tally {
  readonly #pieces: number;
  restored = 0;

  constructor(pieces: number) {
    super();
    this.#pieces = pieces;
  }

  override *snapshot(): Generator<Uint8Array> {
    for (let piece = 0; piece < this.#pieces; piece += 1)
      yield new Uint8Array(PIECE_BYTES).fill(piece);
  }

  override async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of chunks) this.restored += chunk.length;
  }
}

/** Counts the bytes of streams, and cuts each after `bytesPerCut` while cuts are left. */
interface Link {
  bytes: number;
  cutsLeft: number;
  readonly bytesPerCut: number;
}

function withCuts(transport: Transport, link: Link): Transport {
  return new Proxy(transport, {
    get(target, name) {
      if (name === "openStream") {
        return async (...call: Parameters<Transport["openStream"]>) =>
          cutting(await target.openStream(...call), link);
      }
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  });
}

function cutting(stream: OutgoingStream, link: Link): OutgoingStream {
  let bytes = 0;
  return {
    write: async (chunk) => {
      bytes += chunk.length;
      link.bytes += chunk.length;
      if (bytes > link.bytesPerCut && link.cutsLeft > 0) {
        link.cutsLeft -= 1;
        stream.abort();
        throw new Error("cut");
      }
      await stream.write(chunk);
    },
    end: () => stream.end(),
    abort: () => stream.abort(),
  };
}

export async function sendSnapshot(place: Place, mebibytes: number) {
  const size = mebibytes * PIECE_BYTES;
  const link: Link = { bytes: 0, cutsLeft: CUTS, bytesPerCut: size / (CUTS + 1) };
  const hosts = await startTrio(place, "disk", (transport) => withCuts(transport, link));
  const foreground = await openGroup(hosts);
  const command = new Uint8Array(128);
  const p99Over = async (ms: number): Promise<number> =>
    (await measure(() => foreground.propose(command), CALLERS, ms, 16)).p99Ms;
  await p99Over(1_000);
  const before = await p99Over(5_000);

  const leader = await openGroup(hosts.slice(0, 2), GROUP, () => new Large(mebibytes));
  await leader.propose(command);
  const newcomer = new Large(mebibytes);
  await pick(hosts, 2).openGroup({ group: GROUP, stateMachine: newcomer });
  const startedAt = performance.now();
  const changes = [{ operation: "add-learner", node: 3 }] as const;
  await leader.changeConfig({ transition: "auto", changes });
  const meanwhile: number[] = [];
  while (newcomer.restored < size) meanwhile.push(await p99Over(1_000));
  const ms = performance.now() - startedAt;
  if (link.cutsLeft > 0)
    throw new Error(`the snapshot arrived with ${link.cutsLeft} interruptions remaining`);
  return { ms, sentShare: link.bytes / size, slowdown: median(meanwhile) / before };
}
