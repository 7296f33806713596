import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";
import { NodeDirectory } from "../cluster/join/node-identity.js";
import { silentLogger } from "../model/logger.js";
import { nodePorts } from "../model/store-ports.js";
import { discardDepartedData } from "./departed-node.js";

test("each departure keeps its replicas in a directory of its own, up to three", () =>
  withTemporaryDirectory("titan-departed", async (path) => {
    const deps = { ports: nodePorts(), logger: silentLogger, signal: AbortSignal.any([]) };
    const directory = new NodeDirectory(deps.ports.fileSystem, path);
    const names = ["departed", "departed.2", "departed.3"];
    const depart = async (data: string) => {
      mkdirSync(join(directory.shardsPath, "0"), { recursive: true });
      writeFileSync(join(directory.shardsPath, "0", "data"), data);
      await directory.writeLeft();
      await discardDepartedData(directory, deps);
    };
    const dataIn = (name: string) => readFileSync(join(path, name, "shards/0/data"), "utf8");
    for (const name of names) await depart(name);
    expect(names.map(dataIn)).toEqual(names);

    await expect(depart("fourth")).rejects.toThrow("delete one of these or move it away");
    expect([".", ...names].map(dataIn)).toEqual(["fourth", ...names]);

    rmSync(join(path, "departed.2"), { recursive: true });
    await discardDepartedData(directory, deps);
    expect(names.map(dataIn)).toEqual(["departed", "fourth", "departed.3"]);
  }));
