/** Builds the image without a registry: its base is made of this machine's programs. */

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "../..");
export const SANDBOX = process.env["SANDBOX"] ?? "";
if (SANDBOX === "") throw new Error("Start these tests with test/containers/run.sh.");

/** The only programs that the image and the Compose files may expect in the base image. */
const BASE_PROGRAMS = ["node", "sh", "env", "hostname", "cmp", "ln", "install", "mv", "cat"];

export interface Image {
  readonly root: string;
  readonly User: string;
  readonly Entrypoint: string[];
  readonly Healthcheck?: { Test: string[] };
}

export function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: "utf8", stdio: "pipe" }).trim();
}

/** A root directory with these programs and their libraries. */
export function standIn(...programs: string[]): string {
  const root = join(SANDBOX, `root-${programs[0]}`);
  const copy = (from: string, to = from): void =>
    cpSync(from, join(root, to), { dereference: true });
  for (const name of programs) {
    const path = run("sh", "-c", `command -v ${name}`);
    copy(path, name === "sh" ? "/bin/sh" : `/usr/bin/${name}`);
    // ldd fails for a static program.
    for (const library of run("sh", "-c", 'ldd "$0" || :', path).match(/\/\S+/g) ?? []) {
      // A path with ".." is relative to the program, which has moved.
      copy(library, library.replace(/^.*\/\.\.\//, "/usr/"));
    }
  }
  for (const folder of ["usr/local/bin", "etc", "tmp"])
    mkdirSync(join(root, folder), { recursive: true });
  return root;
}

export function buildah(...args: string[]): string {
  const storage = [`--root=${SANDBOX}/storage`, `--runroot=${SANDBOX}/run`, "--storage-driver=vfs"];
  return run("buildah", ...storage, ...args);
}

export function buildImage(): Image & { readonly addedBytes: number } {
  const base = standIn(...BASE_PROGRAMS);
  const scratch = buildah("from", "scratch");
  run("cp", "-al", `${base}/.`, buildah("mount", scratch));
  buildah("commit", "--rm", "--format=docker", scratch, "localhost/base");
  const files = join(SANDBOX, "files");
  run(process.execPath, join(ROOT, "scripts/build/image-files.mjs"), files);
  buildah(
    ..."build --isolation=chroot --pull-never --format=docker --tag=localhost/titan".split(" "),
    "--build-arg=BASE=localhost/base",
    `--build-context=files=${files}`,
    join(ROOT, "deploy/docker"),
  );
  const root = buildah("mount", buildah("from", "--pull-never", "localhost/titan"));
  const { Docker, Manifest } = JSON.parse(buildah("inspect", "--type=image", "localhost/titan"));
  // The layers are not compressed, and the first one is the base.
  const added: { size: number }[] = JSON.parse(Manifest).layers.slice(1);
  return { ...Docker.config, root, addedBytes: added.reduce((sum, { size }) => sum + size, 0) };
}
