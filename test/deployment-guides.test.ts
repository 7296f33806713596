/** What can be checked of the deployment guides without the guest of test/guest. */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../scripts/toolchain.mjs";

const SCENARIOS = "test/guest/scenarios";
const UNIT = "deploy/systemd/titan-node.service";
const TEMPLATE = "deploy/systemd/titan-node@.service";

function read(...path: string[]): string {
  return readFileSync(join(ROOT, ...path), "utf8");
}

test.skipIf(process.platform === "win32").each(["systemd", "leaders", "containers", "kubernetes"])(
  "each command block of %s.md is valid, and is covered by a virtual machine scenario",
  (guide) => {
    const path = `docs/operate/${guide}.md`;
    const scenarios = readdirSync(join(ROOT, SCENARIOS)).map((name) => read(SCENARIOS, name));
    const calls = scenarios.join("").matchAll(new RegExp(`(?:pasted|block) ${guide} '(.+?)'`, "g"));
    const used = [...calls].map(([, text]) => {
      const args = ["-v", `text=${text}`, "-f", "test/guest/inside/block.awk", path];
      return execFileSync("awk", args, { cwd: ROOT, encoding: "utf8" });
    });
    const blocks = read(path).match(/(?<=^```(?!json|yaml)\w+\n).*?(?=^```)/gms);
    expect(new Set(used)).toEqual(new Set(blocks));
    execFileSync("sh", ["-n"], { input: used.join("") });
  },
);

test("the systemd unit waits for the node's readiness notification, which a child process sends", () => {
  expect(read(UNIT)).toMatch(/^Type=notify$/m);
  expect(read(UNIT)).toMatch(/^NotifyAccess=all$/m);
});

test("the systemd template unit differs from the plain unit only in its names", () => {
  const settingsOf = (path: string) => read(path).replace(/^(#|Description=).*\n/gm, "");
  expect(settingsOf(TEMPLATE).replace(/[-/@]%i/g, "")).toBe(settingsOf(UNIT));
});

test.each([UNIT, TEMPLATE, "docs/operate/systemd.md"])(
  "%s requires its data directory to be mounted",
  (path) => {
    const dataDir = /^ExecStart=.* --data-dir (\S+)/m.exec(read(path))?.[1];
    expect(read(path).split("\n")).toContain(`RequiresMountsFor=${dataDir}`);
  },
);

test("the image tells the CLI that it runs in a container", () => {
  expect(read("deploy/docker/Dockerfile")).toMatch(/^ENV TITAN_IN_CONTAINER=true$/m);
});
