import { expect, test } from "vitest";
import { Load, LoadWindow, type Round } from "./load-window.js";

const MAX_PUTS = 1_024;
const RUN_MS = 30_000;

interface Path {
  readonly bytesPerMs: number;
  readonly roundTripMs: (nowMs: number, put: number) => number;
  readonly putBytes?: number;
  readonly clients?: number;
  readonly loadsPerClient?: number;
}

/** Runs endless loads through one link. Each starts a second after the one before. */
function run(path: Path, hasWindow: boolean) {
  const { bytesPerMs, roundTripMs, putBytes = 10_000, clients = 1, loadsPerClient = 1 } = path;
  let nowMs = 0;
  const loaders = Array.from(
    { length: clients },
    () => new LoadWindow({ monotonicMs: () => nowMs }),
  )
    .flatMap((window) => Array.from({ length: loadsPerClient }, () => new Load(window)))
    .map((load) => ({ load, inFlight: 0, done: 0 }));
  const answers = new Map<number, [(typeof loaders)[number], Round | undefined][]>();
  const queueMs: number[] = [];
  let freeAtMs = 0;
  let sent = 0;
  for (; nowMs < RUN_MS; nowMs++) {
    for (const [loader, round] of answers.get(nowMs) ?? []) {
      loader.load.end(putBytes, round, false);
      loader.inFlight -= 1;
      loader.done += 1;
    }
    for (const loader of loaders.slice(0, 1 + nowMs / 1_000)) {
      while (loader.inFlight < MAX_PUTS) {
        if (hasWindow && loader.load.isFull) break;
        freeAtMs = Math.max(freeAtMs, nowMs) + putBytes / bytesPerMs;
        const atMs = Math.ceil(freeAtMs + roundTripMs(nowMs, sent++));
        if (!answers.has(atMs)) answers.set(atMs, []);
        answers.get(atMs)?.push([loader, loader.load.begin(putBytes)]);
        loader.inFlight += 1;
      }
    }
    queueMs.push(Math.max(0, freeAtMs - nowMs));
  }
  const done = loaders.reduce((sum, loader) => sum + loader.done, 0);
  return { done, medianQueueMs: queueMs.toSorted((a, b) => a - b)[RUN_MS / 2] };
}

const THIN = { bytesPerMs: 2_000, roundTripMs: () => 2 };

test.each<[string, Path]>([
  ["a thin link", THIN],
  ["a thin link at 30 ms", { ...THIN, roundTripMs: () => 60 }],
  ["a fast link at 30 ms", { bytesPerMs: 1e6, roundTripMs: () => 60 }],
  ["a link between continents", { bytesPerMs: 6_000, roundTripMs: () => 300 }],
  ["large values", { ...THIN, bytesPerMs: 10_000, putBytes: 100_000 }],
  ["two loads of one client", { ...THIN, loadsPerClient: 2 }],
  ["two clients", { ...THIN, clients: 2 }],
  ["near and distant leaders", { bytesPerMs: 20_000, roundTripMs: (_, put) => (put % 3) * 150 }],
  ["a disk that slows down", { bytesPerMs: 10_000, roundTripMs: (now) => (now < 3e3 ? 2 : 200) }],
])("with %s, the window keeps nine tenths of the throughput and a short queue", (_name, path) => {
  const { done, medianQueueMs } = run(path, true);
  expect(done / run(path, false).done).toBeGreaterThan(0.9);
  // A second client takes the first one's queue for distance.
  expect(medianQueueMs).toBeLessThan(300 * (path.clients ?? 1));
});

test("a load whose puts hang does not stop another load of the client", () => {
  const window = new LoadWindow({ monotonicMs: () => 0 });
  const [stuck, other] = [new Load(window), new Load(window)];
  while (!stuck.isFull) stuck.begin(10_000);
  expect(other.isFull).toBe(false);
});

test("quick failures do not widen the window", () => {
  const load = new Load(new LoadWindow({ monotonicMs: () => 0 }));
  const fill = () => {
    const rounds = [];
    while (!load.isFull) rounds.push(load.begin(10_000));
    return rounds;
  };
  const first = fill();
  for (const round of first) load.end(10_000, round, true);
  expect(fill()).toHaveLength(first.length);
});
