import { sleep } from "@titan/platform";
import { ManualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { genesisMap, type Self } from "../../model/map/genesis.js";
import { answerHello } from "./cluster-dialer.js";
import { confirmSoleHolder } from "./sole-holder.js";

/** The host `old2` or `new2` has node n2. */
function nodeAt(host: string): Self {
  const id = `n${host.slice(-1)}`;
  const addresses = { grpcAddr: `${host}:7420`, raftAddr: `${host}:7421` };
  return { id, joinToken: id.repeat(16), ...addresses, zone: "", weight: 1 };
}

const SHAPE = { shards: 1, replicationFactor: 3, virtualNodes: 4 };
const MEMBER = { founders: [], isOffering: false, isRequested: false, shards: 1 };
const MAP = genesisMap("c", SHAPE, ["old1", "old2", "old3"].map(nodeAt));

/** Starts n1 on the first host of `listed`. The host `alias2` is another name for `old2`. */
async function start(listed: string, running: string, { marked = "", lookupMs = 0 } = {}) {
  const clock = new ManualClock();
  const peers = listed.split(" ").map(nodeAt);
  const resolved = sleep(clock, lookupMs);
  const hello = async (address: string, request: never) => {
    await resolved;
    const host = address.replace("alias", "old").replace(/:.*/, "");
    return running.includes(host) ? answerHello(request, nodeAt(host), MEMBER, MAP) : undefined;
  };
  const dialer = {
    hello,
    reaches: async (address: string) => !address.includes("1:"),
    resolve: () => resolved,
    join: async () => ({}),
  };
  const directory = {
    has: async (marker: string) => marker === marked,
    unmark: async () => {},
    readClaim: async () => undefined,
  };
  const { signal } = new AbortController();
  const random = { nextInt: () => 0 };
  const deps = { self: peers[0], dialer, clock, random, logger: silentLogger, signal };
  const seeds = peers.map(({ grpcAddr }) => grpcAddr);
  const outcome = confirmSoleHolder(directory as never, MAP, seeds, deps as never, peers).then(
    () => "started",
    (error: Error) => error.message,
  );
  await clock.advanceAsync(60_000);
  return outcome;
}

test.each([
  ["while its original is down", "old2 old3", {}],
  ["although other copies are running", "old2 new2 new3", {}],
  ["although DNS is slow", "old2 old3", { lookupMs: 15_000 }],
])(
  "a copied data directory that is started with different --peers is refused %s",
  async (_when, running, options) => {
    expect(await start("new1 new2 new3", running, options)).toMatch(
      "--peers says that node n2 is at new2:7420, but it is running at old2:7420",
    );
  },
);

test.each([
  ["it moves alone", "new1 old2 old3", "old2 old3"],
  ["it is the first of all to move", "new1 new2 new3", ""],
  ["it is the last of all to move", "new1 new2 new3", "new2 new3"],
  ["one entry is outdated", "new1 gone2 old3", "old2 old3"],
  ["the member with the correct entry is down", "new1 gone2 old3", "old2"],
  ["the members are listed by other names", "new1 alias2 alias3", "old2 old3"],
  ["only itself is listed", "new1", "old2 old3"],
  ["it has not moved", "old1 new2 new3", "old2 old3"],
])("a node starts if %s", async (_when, listed, running) => {
  expect(await start(listed, running)).toBe("started");
});

test("force-start skips the check for contradicting --peers", async () => {
  expect(await start("new1 new2 new3", "old2 old3", { marked: "force-start" })).toBe("started");
});

test("a cleanly stopped node can move with --peers that list only the new addresses", async () => {
  expect(await start("new1 new2 new3", "old2 old3", { marked: "stopped" })).toBe("started");
});
