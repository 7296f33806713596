import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";
import { titanCommand } from "./dev-banner.js";

test("the banner names a command that runs from the current directory", () =>
  withTemporaryDirectory("titan-banner", async (directory) => {
    const clone = join(directory, "Ada's $HOME clone");
    const server = join(clone, "apps/node/bin/titan-node.js");
    expect(titanCommand(server, clone)).toBe("titan");

    mkdirSync(join(clone, "node_modules/.bin"), { recursive: true });
    writeFileSync(join(clone, "node_modules/.bin/titan"), "#!/bin/sh\necho ran", { mode: 0o755 });
    expect(titanCommand(server, clone)).toBe("node_modules/.bin/titan");
    for (const cwd of [clone, directory, join(clone, "node_modules")]) {
      expect(String(execFileSync("sh", ["-c", titanCommand(server, cwd)], { cwd }))).toBe("ran\n");
    }
  }));
