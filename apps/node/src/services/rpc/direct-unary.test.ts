import { Metadata, status } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
import type { RequestContext } from "./calls.js";
import { answerDirectly } from "./direct-unary.js";

type Get = (request: unknown, context: RequestContext) => Promise<unknown>;

/** Plays grpc-js for one call of Get. @returns the answer and the status */
function callGet(get: Get, tokens: string[]): Promise<unknown> {
  const metadata = new Metadata();
  for (const token of tokens) metadata.add("authorization", token);
  return new Promise((resolve) => {
    let answer: unknown;
    const call = {
      getPeer: () => "127.0.0.1:1",
      start(listener: Record<string, (given?: unknown) => void>) {
        listener["onReceiveMetadata"]!(metadata);
        listener["onReceiveMessage"]!({});
        listener["onReceiveHalfClose"]!();
      },
      sendMessage(message: unknown, onSent: () => void) {
        answer = message;
        onSent();
      },
      sendStatus: (sent: object) => resolve({ answer, ...sent }),
    };
    answerDirectly({ get } as never)({ path: "/titan.v1.KvService/Get" } as never, call as never);
    call.start({ onReceiveMetadata() {}, onReceiveMessage() {} });
  });
}

// Only a call without the header may be judged by its connection's certificate.
test.each([
  [[], undefined],
  [[""], ""],
  [["a", "b"], "a, b"],
])("the authorization headers %j reach the handler as %j", async (tokens, answer) => {
  const get: Get = async (_, { metadata }) => metadata.get("authorization");
  expect(await callGet(get, tokens)).toEqual({ answer, code: status.OK, details: "OK" });
});

test("a defect is told to the operator, and not to the client", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const defect = new Error("a secret");
  const sent = await callGet(() => Promise.reject(defect), []);
  expect(sent).toEqual({ code: status.UNKNOWN, details: "the server has failed" });
  expect(warn).toHaveBeenCalledWith(defect);
});
