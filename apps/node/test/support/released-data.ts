/** Data directories as a release wrote them; see `releases/write-data.mjs`. */
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";

type End = "stopped" | "killed";

export async function unpackRelease(release: string, end: End, directory: string): Promise<void> {
  const bytes = await readFile(join(import.meta.dirname, "../releases", `${release}.json.gz`));
  const files = JSON.parse(gunzipSync(bytes).toString()) as Record<End, Record<string, string>>;
  for (const [name, content] of Object.entries(files[end])) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), Buffer.from(content, "base64"));
  }
}
