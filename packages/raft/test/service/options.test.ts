import { expect, expectTypeOf, test } from "vitest";
import { openService, type Service } from "../../src/service/index.js";
import { resolveOptions } from "../../src/service/options.js";

const VALID = {
  nodeId: 1,
  directory: "data",
  peers: { 1: "127.0.0.1:1" },
  initial: {},
  apply: () => 1,
};
const JOINING = { peers: undefined, join: "127.0.0.1:1" };

test.each<[object, string]>([
  [{ dir: "data" }, 'has no option "dir"'],
  [{ nodeId: "1" }, "nodeId"],
  [{ directory: undefined }, "directory must be"],
  [{ apply: undefined }, "apply must be a function"],
  [{ apply: async () => 1 }, "apply must be synchronous"],
  [{ initial: undefined }, "initial: JSON cannot represent undefined"],
  [{ initial: 0 }, "initial must be an object"],
  [{ initial: { seats: new Map() } }, "initial: seats: JSON cannot represent Map"],
  [{ initial: { text: "long" }, maxCommandBytes: 8 }, "maxCommandBytes is 8"],
  [{ join: "127.0.0.1:2" }, "either peers"],
  [{ peers: undefined }, "either peers"],
  [{ peers: ["127.0.0.1:1"] }, "peers must be an object"],
  [{ peers: { 2: "127.0.0.1:1" } }, "peers must include this member"],
  [{ peers: { 1: "127.0.0.1" } }, 'peers[1] must be "host:port"'],
  [{ peers: { 1: "0.0.0.0:1" } }, "use listen"],
  [{ peers: { 1: "127.0.0.1:1", 2: "127.0.0.1:1" } }, "different addresses"],
  [JOINING, 'address must be "host:port"'],
  [{ ...JOINING, address: "127.0.0.1:1" }, "another member's address"],
  [{ codecs: { commands: {} } }, 'has no option "commands"'],
  [{ codecs: { state: {} } }, "codecs.state must be"],
  [{ timeoutMs: "5" }, "timeoutMs must be"],
  [{ maxCommandBytes: 2 ** 30 }, "maxCommandBytes must be"],
  [{ host: { tickMs: "3" } }, "tickMs must be"],
  [{ onChange: true }, "onChange must be a function"],
  [{ tls: true }, "tls needs cert and key"],
  [{ tls: { ca: "ca.pem", cert: "cert.pem", key: "key.pem" } }, "not their paths"],
])("the invalid service options %j are refused: %s", (change, message) => {
  expect(() => resolveOptions({ ...VALID, ...change })).toThrow(message);
});

test("the service's types are inferred from the `initial` and `apply` options", () => {
  const open = () =>
    openService({
      ...VALID,
      initial: { count: 0 },
      apply: (state, by: number) => `${(state.count += by)}`,
    });
  expectTypeOf(open).returns.resolves.toEqualTypeOf<Service<{ count: number }, number, string>>();
  const read = async () => (await open()).read(({ count }) => count > 0);
  expectTypeOf(read).returns.resolves.toEqualTypeOf<boolean>();
  const silent = () => openService({ ...VALID, apply: (_state, _command: string) => {} });
  expectTypeOf(silent).returns.resolves.toEqualTypeOf<Service<{}, string, void>>();
  // @ts-expect-error apply must be synchronous
  const slow = () => openService({ ...VALID, apply: async () => 1 });
  return expect(slow()).rejects.toThrow("synchronous");
});
