import { expect, test } from "vitest";
import { type Routes, withReachableAddress } from "./addresses.js";
import { settingsSchema } from "./settings.js";

const lan: Routes = {
  sourceOf: async (host) => (host === "gone" ? undefined : "10.0.0.4"),
  isOwn: (address) => address === "10.0.0.4",
};
const listen = async (settings: object, known: readonly string[] = []) => {
  const { grpcAddr, raftAddr } = await withReachableAddress(
    settingsSchema.parse(settings),
    known,
    lan,
  );
  return [grpcAddr, raftAddr];
};

test("a single node listens on loopback", async () => {
  expect(await listen({})).toEqual(["127.0.0.1:7420", undefined]);
});

test("a node that joins listens at the address by which it reaches the others", async () => {
  expect(await listen({ join: "gone:7420,10.0.0.1:7420" })).toEqual(["10.0.0.4:7420", undefined]);
  expect(await listen({}, ["10.0.0.1:7420"])).toEqual(["10.0.0.4:7420", undefined]);
});

test("an initial member listens at its --peers address, or only on those ports if the address is not local", async () => {
  const own = "n1@10.0.0.4:7430@10.0.0.4:7431,n2@10.0.0.5:7420@10.0.0.5:7421";
  expect(await listen({ nodeId: "n1", peers: own })).toEqual(["10.0.0.4:7430", "10.0.0.4:7431"]);
  const peers = "n1@a:7420@a:7421,n2@b:8000@b:9000";
  expect(await listen({ nodeId: "n2", peers })).toEqual(["10.0.0.4:8000", "10.0.0.4:9000"]);
});

test.each([
  ["10.0.0.4", ["10.0.0.4:7430", "10.0.0.4:7431"]],
  ["a", ["10.0.0.4:7430", "10.0.0.4:7431"]],
])("the only node in --peers, at %s, listens on %j", async (host, addresses) => {
  const settings = { nodeId: "n1", peers: `n1@${host}:7430@${host}:7431` };
  const placed = await withReachableAddress(settingsSchema.parse(settings), [], lan);
  expect([placed.grpcAddr, placed.raftAddr]).toEqual(addresses);
});

test("the only node in --peers does not start if its entry has no route", async () => {
  const settings = settingsSchema.parse({ nodeId: "n1", peers: "n1@gone:7430@gone:7431" });
  await expect(withReachableAddress(settings, [], lan)).rejects.toMatchObject({
    code: "NODE_ADDRESS",
  });
});

test("an explicit address is kept, even if it is loopback", async () => {
  const settings = { grpcAddr: "127.0.0.1:7430", join: "10.0.0.1:7420" };
  expect(await listen(settings)).toEqual(["127.0.0.1:7430", undefined]);
});

test("without a route to any peer, the error says what to do", async () => {
  await expect(listen({ join: "gone:7420" })).rejects.toThrow("--grpc-addr");
});

test("an explicit address is kept even if it equals a single node's default", async () => {
  const settings = { grpcAddr: "127.0.0.1:7420", join: "10.0.0.1:7420" };
  expect(await listen(settings)).toEqual(["127.0.0.1:7420", undefined]);
});
