/**
 * Runs a release of the version table, and records the data that it writes. It adds only the
 * recordings that the release lacks, and needs a built checkout.
 *
 *     node apps/node/test/releases/record.mjs COMMIT [SUBJECT...]
 */
import { existsSync } from "node:fs";
import { withTemporaryDirectory } from "@titan/testkit";
import { recordCluster } from "./recorders/cluster.mjs";
import { recordCollections } from "./recorders/collections.mjs";
import { recordDegraded } from "./recorders/degraded.ts";
import { recordFormats } from "./recorders/formats.mjs";
import { recordNode } from "./recorders/node.mjs";
import { recordPlacement } from "./recorders/placement.mjs";
import { Release } from "./recorders/release.mjs";
import { recordSecured } from "./recorders/secured.mjs";
import { recordSessions } from "./recorders/sessions.ts";
import { recordStandby } from "./recorders/standby.mjs";
import { recordAged, recordStores } from "./recorders/stores.mjs";
import { recordUnfinished } from "./recorders/unfinished.mjs";
import { recordingPath, subjectsOf, writeRecording } from "./recording.mjs";

const RECORDERS = {
  node: recordNode,
  cluster: recordCluster,
  secured: recordSecured,
  unfinished: recordUnfinished,
  stores: recordStores,
  standby: recordStandby,
  collections: recordCollections,
  formats: recordFormats,
  aged: recordAged,
  placement: recordPlacement,
  sessions: recordSessions,
  degraded: recordDegraded,
};

const [commit = "", ...subjects] = process.argv.slice(2);
const release = new Release(commit);
for (const subject of subjectsOf(release)) {
  const name = `${commit}-${subject}`;
  if (existsSync(recordingPath(name)) || (subjects.length > 0 && !subjects.includes(subject)))
    continue;
  await withTemporaryDirectory("titan-release", async (folder) => {
    writeRecording(name, folder, await RECORDERS[subject](release, folder));
  });
  process.stdout.write(`Recorded ${name}\n`);
}
