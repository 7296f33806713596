import { EventEmitter } from "node:events";
import { type Metadata, status } from "@grpc/grpc-js";
import { expect, test, vi } from "vitest";
import { MemoryBudget } from "../../model/memory-budget.js";
import { boundUploads, explainOversizedRequests } from "./request-bounds.js";

const MIB = 1024 * 1024;

/** A pipeline that has sent no response yet. */
function pipeline() {
  const decoder = {
    readMessageSize: MIB,
    readMessageRemaining: 0,
    write(data: Buffer): Buffer[] {
      decoder.readMessageRemaining = MIB - data.length;
      return data.length === MIB ? [data] : [];
    },
  };
  const stream = Object.assign(new EventEmitter(), { isPaused: () => false, close: vi.fn() });
  const details: string[] = [];
  const sendStatus = (sent: { code: status; details: string; metadata?: Metadata }): void => {
    details.push(String(sent.metadata?.get("grpc-status-details-bin")));
  };
  const call = { decoder, stream, sendStatus, getPeer: () => "client" };
  return { call, claimsNotApplied: () => /not.applied/.test(details.join()), details };
}

test.each([0, 1])("a pipeline that stalls after %i whole frames", async (frames) => {
  const timers: (() => void)[] = [];
  const schedule = (_delayMs: number, run: () => void) => (timers.push(run), () => undefined);
  const budget = new MemoryBudget(MIB / 2, { monotonicMs: () => 0, schedule });
  const { call, claimsNotApplied } = pipeline();
  (await boundUploads(budget, 1_000))({ requestStream: true } as never, call as never);
  if (frames > 0) call.decoder.write(Buffer.alloc(MIB));
  call.decoder.write(Buffer.alloc(1));
  for (let check = 0; check < 4; check += 1) timers.shift()?.();
  await new Promise((resolve) => setImmediate(resolve));
  expect(call.stream.close).toHaveBeenCalled();
  expect(claimsNotApplied()).toBe(frames === 0);
});

test.each([0, 1])("a pipeline with an oversized frame after %i others", async (frames) => {
  const { call, claimsNotApplied, details } = pipeline();
  (await explainOversizedRequests(MIB))({ requestStream: true } as never, call as never);
  if (frames > 0) call.decoder.write(Buffer.alloc(MIB));
  call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details: "Received message larger than max" });
  expect(details.join()).toContain("REQUEST_TOO_LARGE");
  expect(claimsNotApplied()).toBe(frames === 0);
});
