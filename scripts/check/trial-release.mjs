/**
 * Follows docs/internals/releasing.md by hand in a fresh clone, with a registry on loopback: first a
 * release of all packages, and then a patch to the ring. The registry hides new versions for a while,
 * each release fails halfway and is repeated, and the patch gets its versions in two runs.
 */
import { deepStrictEqual, doesNotMatch, match, strictEqual, throws } from "node:assert";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readTextFiles } from "../files.mjs";
import { readProject } from "../project.mjs";
import { PUBLISHED, readManifest } from "../release/published.mjs";
import { ROOT } from "../toolchain.mjs";
import { startHidingProxy } from "./hiding-registry.mjs";
import { startRegistry } from "./loopback-registry.mjs";

const WITH_RING = new Set(["@titan/cli", "@titan/client", "@titan/node", "@titan/ring"]);
const NOTICE = /\bnot (yet )?(published )?on npm\b/;

/** An owner with a clone, whose npm sends the scope to the registry. */
class Owner {
  #run;
  #registry;
  #variables;

  constructor(clone, registry, runWith) {
    this.clone = clone;
    this.#run = runWith;
    this.#registry = registry;
    this.#variables = {
      "npm_config_@titan:registry": registry.url,
      // In a workflow, this release is still made by hand. These are the variables of a codespace.
      GITHUB_ACTIONS: undefined,
      GITHUB_REPOSITORY: "owner/titan",
    };
    // The registry is empty, so no real tag may count. Changesets also looks for tags in the origin.
    runWith({}, ROOT, "git", "clone", "--quiet", "--no-tags", ROOT, clone);
    this.type("git remote remove origin");
    this.type("git config user.name owner");
    this.type("git config user.email owner@example.com");
    this.type("git config commit.gpgSign false");
    this.type("git config tag.gpgSign false");
    // A shell may drop a variable with such a name, so the project's file names the registry too.
    appendFileSync(join(clone, ".git/info/exclude"), "/.npmrc\n");
    appendFileSync(join(clone, ".npmrc"), `\n@titan:registry=${registry.url}\n`);
  }

  /** @param {string} line a command without quoted words */
  type(line) {
    return this.#run(this.#variables, this.clone, ...line.split(" "));
  }

  logIn() {
    const { url, token } = this.#registry;
    appendFileSync(join(this.clone, ".npmrc"), `${url.replace("http:", "")}:_authToken=${token}\n`);
  }

  commit() {
    this.type("git add --all");
    this.type("git commit --quiet --no-verify --message=Trial");
  }

  addChangeset(name, summary = "A trial.") {
    writeFileSync(
      join(this.clone, ".changeset/trial.md"),
      `---\n"${name}": patch\n---\n\n${summary}\n`,
    );
  }

  setVersions() {
    this.type("npm run release:version");
    this.commit();
    this.type(`git tag v${readProject(this.clone).version}`);
    this.type("npx changeset git-tag");
  }

  /** Releases, and returns the names of the packages that have gained a version in the registry. */
  async release() {
    const before = await this.published();
    await this.#registry.acceptOnly(2);
    throws(() => this.type("npm run release"), /Run the release again/);
    deepStrictEqual(await this.published(), before);
    await this.#registry.acceptOnly(Infinity);
    // With `-s`, npm would print no code of an error.
    throws(
      () => this.type("npm run -s release -- --wait=0"),
      ({ stdout, stderr }) => {
        strictEqual(stdout.match(/the registry does not show it/g)?.length, 2);
        match(stderr, /has accepted @titan\/.*, but still hides them/);
        return true;
      },
    );
    await this.#registry.reveal();
    this.type("node scripts/release/publish.mjs --wait=0");
    const added = (await this.published()).filter((one) => !before.includes(one));
    const tags = this.type("git tag --points-at=HEAD --list @titan/*").split("\n");
    deepStrictEqual(tags.toSorted(), added.toSorted());
    console.log(`published ${added.join(", ")}`);
    return new Set(added.map((one) => one.slice(0, one.lastIndexOf("@"))));
  }

  /** Each `name@version` in the registry. */
  async published() {
    const found = [];
    for (const name of PUBLISHED.keys()) {
      // A kept connection would be closed while a command blocks this process.
      const response = await fetch(this.#registry.url + name, { headers: { connection: "close" } });
      const { versions = {} } = await response.json();
      found.push(...Object.keys(versions).map((version) => `${name}@${version}`));
    }
    return found;
  }
}

/** @param {Owner} owner */
function setRepository(owner) {
  const manifest = readManifest(owner.clone);
  manifest.repository.url = "git+https://git.example.com/owner/titan.git";
  writeFileSync(join(owner.clone, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  owner.type("npm run metadata");
  for (const [file, text] of readTextFiles(owner.clone)) {
    if (file.endsWith(".md"))
      doesNotMatch(text, NOTICE, `${file} says that a package is unpublished`);
  }
}

/**
 * @param {string} folder
 * @param {(variables: object, cwd: string, ...command: string[]) => string} runWith
 * @param {(project: string, clone: string, registry: string) => Promise<void>} install tests a release
 */
export async function tryReleases(folder, runWith, install) {
  const storage = await startRegistry(join(folder, "registry"));
  let registry;
  try {
    registry = { ...(await startHidingProxy(storage.url)), token: storage.token };
    const owner = new Owner(join(folder, "titan"), registry, runWith);
    // Nothing may be published unless npm would send it to this registry.
    deepStrictEqual(owner.type("npm config get @titan:registry"), registry.url);
    setRepository(owner);
    // Just after a release, there would be nothing to release.
    owner.addChangeset("@titan/node");
    owner.setVersions();
    throws(() => owner.type("node scripts/release/publish.mjs"), /you are not logged in/);
    owner.logIn();
    deepStrictEqual(await owner.release(), new Set(PUBLISHED.keys()));
    await install(join(folder, "first"), owner.clone, registry.url);

    owner.type("npm run release:next");
    appendFileSync(join(owner.clone, "packages/ring/src/index.ts"), "// A trial.\n");
    owner.addChangeset("@titan/ring");
    owner.type("npm run release:version");
    owner.addChangeset("@titan/cli", "A late entry.");
    owner.setVersions();
    const notes = owner.type("node scripts/release/release-notes.mjs");
    deepStrictEqual(new Set(notes.match(/(?<=^## )\S+/gm)), WITH_RING);
    deepStrictEqual(notes.match(/A trial|A late entry/g).toSorted(), ["A late entry", "A trial"]);
    match(notes, /## @titan\/node \S+\s+### Patch Changes\s+- Includes the changes of .*\/ring/);
    deepStrictEqual(await owner.release(), WITH_RING);
    await install(join(folder, "patch"), owner.clone, registry.url);
  } finally {
    await registry?.stop();
    await storage.stop();
  }
}
