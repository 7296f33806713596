import { Readable, Writable } from "node:stream";

type Entries = AsyncIterable<Readonly<Record<"key" | "value", Uint8Array>>>;

/** Takes a backup into memory and reads it. @returns undefined if it lost a shard's snapshots */
export async function backupContents(
  backup: (destination: Writable) => Promise<unknown>,
  readBackup: (source: Readable) => Entries,
): Promise<Map<string, string> | undefined> {
  const chunks: Buffer[] = [];
  const write = (chunk: Buffer, _encoding: string, done: () => void): void => {
    chunks.push(chunk);
    done();
  };
  try {
    await backup(new Writable({ write }));
  } catch (error) {
    if ((error as { code?: string }).code === "BACKUP_SHARD_UNAVAILABLE") return undefined;
    throw error;
  }
  const found = new Map<string, string>();
  for await (const { key, value } of readBackup(Readable.from(chunks))) {
    found.set(Buffer.from(key).toString(), Buffer.from(value).toString());
  }
  return found;
}
