import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readContents, writeRecord } from "../scripts/release/contents.mjs";
import { extendRecord, isReleaseOpen, releaseNotes } from "../scripts/release/open-release.mjs";
import { checkChangesets, prepareRelease, setVersions } from "../scripts/release/plan.mjs";
import { ROOT } from "../scripts/toolchain.mjs";

const PACKAGES = {
  "packages/common": { private: true, imports: [] },
  "packages/helpers": { private: true, imports: ["common"] },
  "packages/ring": { imports: [] },
  "packages/store": { imports: ["helpers"] },
  "apps/cli": { imports: [] },
  "apps/node": { imports: ["ring"], dependencies: { "@titan/ring": "^0.7.0" } },
};

/** A small workspace just after the release of 0.7.0. */
function workspace() {
  const root = mkdtempSync(join(tmpdir(), "titan-plan-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const write = (file: string, text: string) => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  };
  for (const file of ["package.json", "pnpm-workspace.yaml", ".changeset/config.json"]) {
    cpSync(join(ROOT, file), join(root, file));
  }
  for (const [folder, { imports, ...fields }] of Object.entries(PACKAGES)) {
    const name = folder.replace(/^\w+/, "@titan");
    write(`${folder}/package.json`, JSON.stringify({ name, version: "0.7.0", ...fields }));
    write(`${folder}/CHANGELOG.md`, `# ${name}\n\n## 0.7.0\n\n## 0.6.0\n`);
    write(
      `${folder}/src/index.ts`,
      imports.map((one) => `export * from "@titan/${one}";\n`).join(""),
    );
  }
  writeRecord(root, {});
  return {
    root,
    write,
    addChangeset: (name: string, type: string) =>
      write(".changeset/change.md", `---\n"@titan/${name}": ${type}\n---\n\nA change.\n`),
    entryOf: (name: string) =>
      readFileSync(join(root, `.changeset/contents-${name}-0.7.0.md`), "utf8"),
  };
}

test("each published package contains the packages that its sources and its build use", () => {
  const contents = Array.from(readContents(ROOT), ([name, parts]) => [
    name,
    [...parts.keys()].slice(1).toSorted().join(" ").replaceAll("@titan/", ""),
  ]);
  expect(Object.fromEntries(contents)).toEqual({
    "@titan/bitcask": "kv-common platform",
    "@titan/cli": "backup bitcask client collections kv-common platform proto ring",
    "@titan/client": "backup kv-common platform proto ring",
    "@titan/collections": "kv-common platform",
    "@titan/node":
      "backup bitcask client collections console kv-common platform proto raft ring versions",
    "@titan/proto": "",
    "@titan/raft": "kv-common platform",
    "@titan/ring": "platform",
    "@titan/versions": "platform",
  });
});

test("a library is released with the packages that contain it, each with a changelog entry", async () => {
  const { root, addChangeset, entryOf } = workspace();
  addChangeset("ring", "minor");
  expect(await prepareRelease(root)).toEqual({
    "@titan/ring": "0.8.0",
    "@titan/node": "0.7.1",
    "@titan/cli": "0.7.1",
  });
  expect(entryOf("node")).toContain("Includes the changes of `@titan/ring`.");
  expect(entryOf("cli")).toContain("No changes.");
});

test("a change to a private package releases those that contain it, even without a changeset", async () => {
  const { root, write, entryOf } = workspace();
  write("packages/common/src/new.ts", "export {};");
  expect(await prepareRelease(root)).toEqual({ "@titan/store": "0.7.1" });
  expect(entryOf("store")).toContain("Internal changes.");
});

test("a change to tests releases nothing", async () => {
  const { root, write } = workspace();
  write("packages/common/src/new.test.ts", "export {};");
  await expect(prepareRelease(root)).rejects.toThrow("nothing has changed");
});

test("a changeset for a private package is refused, with the packages to name instead", async () => {
  const { root, addChangeset } = workspace();
  addChangeset("common", "patch");
  await expect(prepareRelease(root)).rejects.toThrow(
    /@titan\/common.* bundled into: @titan\/store$/,
  );
});

test("a changeset for several packages is refused, because each changelog would get all of it", async () => {
  const { root, write } = workspace();
  write(".changeset/both.md", '---\n"@titan/ring": patch\n"@titan/store": patch\n---\n\nBoth.\n');
  await expect(prepareRelease(root)).rejects.toThrow("both.md names 2 packages");
});

test("each pending changeset names one published package", async () => {
  await expect(checkChangesets(ROOT)).resolves.toBeUndefined();
});

test("a release is open until the server has its next version", () => {
  const { root } = workspace();
  expect(isReleaseOpen(root)).toBe(true);
  setVersions(root, new Map([["@titan/node", "0.7.1"]]));
  expect(isReleaseOpen(root)).toBe(false);
});

test("the notes of a release keep the entries of each run that set its versions", () => {
  const { root, write } = workspace();
  const changelog = (...versions: string[]) =>
    `# Changes\n${versions.map((version) => `\n## ${version}\n\n- In ${version}.\n`).join("")}`;
  write("packages/ring/CHANGELOG.md", changelog("0.9.0", "0.7.0"));
  write("apps/node/CHANGELOG.md", changelog("0.8.2", "0.8.1", "0.8.0", "0.8.0-rc.0", "0.7.0"));
  writeRecord(root, { "@titan/node": "0.8.0-rc.0" });
  extendRecord(root, { "@titan/node": "0.8.0", "@titan/ring": "0.9.0" });
  extendRecord(root, { "@titan/node": "0.8.1" });
  extendRecord(root, { "@titan/node": "0.8.2" });
  expect(releaseNotes(root).split(/\n+/)).toEqual([
    "## @titan/node 0.8.2",
    "- In 0.8.2.",
    "## @titan/node 0.8.1",
    "- In 0.8.1.",
    "## @titan/node 0.8.0",
    "- In 0.8.0.",
    "## @titan/ring 0.9.0",
    "- In 0.9.0.",
    "",
  ]);
});

test("a version that was never released is not skipped", async () => {
  const { root, addChangeset } = workspace();
  setVersions(root, new Map(["@titan/node", "@titan/cli"].map((name) => [name, "0.7.1"])));
  addChangeset("node", "patch");
  expect(await prepareRelease(root)).toEqual({ "@titan/node": "0.7.1", "@titan/cli": "0.7.1" });
});

test.each(["store", "ring"])("no version goes down after a patch to the %s", async (name) => {
  const { root, addChangeset } = workspace();
  setVersions(root, new Map([["@titan/store", "0.8.0"]]));
  addChangeset(name, "patch");
  await expect(prepareRelease(root)).rejects.toThrow("@titan/store would go down from 0.8.0");
});
