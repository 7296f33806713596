/** The data directory of a single node, as a release wrote it; see `releases/recorders/node.mjs`. */
import { type Files, readRecording, unpackFiles } from "../releases/recording.mjs";

type End = "stopped" | "killed";

export async function unpackRelease(release: string, end: End, directory: string): Promise<void> {
  const recording = readRecording<Record<End, Files["files"]>>(`${release}-node`);
  unpackFiles({ files: recording[end] }, directory);
}
