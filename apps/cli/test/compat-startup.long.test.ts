import { freeAddress } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { runTitan, Server } from "./process.js";

test.each(["titan-kv", "kvstore", "distkv"])(
  "--compat %s waits for a starting node",
  async (mode) => {
    const endpoint = await freeAddress();
    const addresses = ["--grpc-addr", endpoint, "--raft-addr", await freeAddress()];
    const results = ["put a 1", "status", "scan"].map((line) =>
      runTitan(["--compat", mode, "-timeout=2m", ...line.split(" ")], { endpoint }),
    );
    const server = Server.spawn(endpoint, ["--compat", mode, "--bootstrap", ...addresses]);
    onTestFinished(() => server.stop());
    for (const { code, stderr } of await Promise.all(results)) expect(code, stderr).toBe(0);
  },
);
