import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";
import { NodeDirectory } from "../cluster/join/node-identity.js";
import { silentLogger } from "../model/logger.js";
import { nodePorts } from "../model/store-ports.js";
import { discardDepartedData } from "./departed-node.js";

test("each departure keeps its replicas in a directory of its own", () =>
  withTemporaryDirectory("titan-departed", async (path) => {
    const deps = { ports: nodePorts(), logger: silentLogger, signal: AbortSignal.any([]) };
    const directory = new NodeDirectory(deps.ports.fileSystem, path);
    const names = ["departed", "departed.2", "departed.3"];
    for (const name of names) {
      mkdirSync(join(directory.shardsPath, "0"), { recursive: true });
      writeFileSync(join(directory.shardsPath, "0", "data"), name);
      await directory.writeLeft();
      await discardDepartedData(directory, deps);
    }
    const kept = names.map((name) => readFileSync(join(path, name, "shards/0/data"), "utf8"));
    expect(kept).toEqual(names);
  }));
