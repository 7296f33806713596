/** Opens recorded data as on another machine, at a set time after it was written. */
import { onTestFinished, vi } from "vitest";
import { type Recording, readRecording, unpackFiles } from "./recording.mjs";

/** On the machine that wrote the data, a node would take the elapsed time from its uptime. */
export const ports = { machineTime: undefined };

/** For the rest of the test, since sessions, holds and journals expire. */
export function setClockAfter({ writtenAtMs }: Recording, elapsedMs = 1_000): void {
  const now = Date.now.bind(Date);
  const offsetMs = writtenAtMs + elapsedMs - now();
  const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + offsetMs);
  // gRPC compares deadlines with `new Date()`. Vitest's own fake would stop the clock or let it lag.
  const construct = (target: DateConstructor, args: unknown[]): Date =>
    Reflect.construct(target, args.length > 0 ? args : [Date.now()]);
  vi.stubGlobal("Date", new Proxy(Date, { construct }));
  onTestFinished(() => {
    vi.unstubAllGlobals();
    clock.mockRestore();
  });
}

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows what its recording holds
export function unpackAtItsTime<Content extends Recording>(name: string, folder: string): Content {
  const recording = readRecording<Content>(name);
  unpackFiles(recording, folder);
  setClockAfter(recording);
  return recording;
}
