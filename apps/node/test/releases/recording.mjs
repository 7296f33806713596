/**
 * A recording is gzipped JSON: `files` has paths and their bytes in base64, and the other fields are
 * what the release told its clients. `sizes` has the lengths of files whose padding is omitted.
 */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, sep } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { readReleases } from "../../../../scripts/project.mjs";

/** A lock names its holder, which means something only on that machine. */
const LOCK = /(^|\/)lock[^/]*$/;
/** It only reserves space, with random bytes. */
const SPARE = /(^|\/)spare$/;

export const RELEASES = readReleases();

/** What is recorded, with the first release that has it, and the last if there is one. */
const SUBJECTS = {
  node: ["0.0.1"],
  cluster: ["0.0.1"],
  secured: ["0.0.2"],
  unfinished: ["0.0.2"],
  stores: ["0.0.2"],
  standby: ["0.2.0"],
  collections: ["0.3.0"],
  formats: ["0.3.0"],
  aged: ["0.6.0", "0.6.0"],
  placement: ["0.5.0", "0.7.0"],
  sessions: ["0.9.0"],
  degraded: ["0.9.0"],
};

export function isFrom(version, first) {
  return version.localeCompare(first, "en", { numeric: true }) >= 0;
}

export function subjectsOf({ version }) {
  return Object.entries(SUBJECTS)
    .filter(([, [first, last = version]]) => isFrom(version, first) && isFrom(last, version))
    .map(([subject]) => subject);
}

export function releasesWith(subject) {
  return RELEASES.filter((release) => subjectsOf(release).includes(subject));
}

export const recordingPath = (name) => join(import.meta.dirname, `${name}.json.gz`);

export function readRecording(name) {
  return JSON.parse(gunzipSync(readFileSync(recordingPath(name))).toString());
}

export function recordedPaths(folder) {
  return readdirSync(folder, { recursive: true })
    .map((path) => path.replaceAll(sep, "/"))
    .filter((path) => !LOCK.test(path) && statSync(join(folder, path)).isFile());
}

export function writeRecording(name, folder, facts) {
  const [files, sizes] = [{}, {}];
  for (const path of recordedPaths(folder)) {
    const bytes = readFileSync(join(folder, path));
    const end = SPARE.test(path) ? 0 : bytes.findLastIndex((byte) => byte !== 0) + 1;
    files[path] = bytes.toString("base64", 0, end);
    if (end < bytes.length) sizes[path] = bytes.length;
  }
  const content = JSON.stringify({ writtenAtMs: Date.now(), ...facts, files, sizes });
  writeFileSync(recordingPath(name), gzipSync(content, { level: 9 }), { flag: "wx" });
}

export function unpackFiles({ files, sizes = {} }, folder) {
  for (const [path, content] of Object.entries(files)) {
    const file = join(folder, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, Buffer.from(content, "base64"));
    if (path in sizes) truncateSync(file, sizes[path]);
  }
}
