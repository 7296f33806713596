import type { ClientHttp2Session } from "node:http2";
import { expect, test } from "vitest";
import { answerPingsByData } from "./grpc-internals.js";

test("incoming response data counts once as the answer to a ping that is stuck behind large responses", () => {
  const sent: ((error: Error | null) => void)[] = [];
  const ping = (callback: (error: Error | null) => void): boolean => sent.push(callback) > 0;
  const session = { ping } as unknown as ClientHttp2Session;
  const onData = answerPingsByData(session);
  const answers: unknown[] = [];
  onData(1_000_000);
  session.ping((error) => answers.push(error));
  onData(60_000);
  expect(answers).toEqual([]);
  onData(6_000);
  expect(answers).toEqual([null]);
  sent[0]?.(null);
  expect(answers).toEqual([null]);

  const failure = new Error("cancelled");
  session.ping((error) => answers.push(error));
  sent[1]?.(failure);
  onData(1_000_000);
  expect(answers).toEqual([null, failure]);
});
