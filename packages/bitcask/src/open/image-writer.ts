/** Writes the image of the index. */
import { crc32 } from "node:zlib";
import { turnOfEventLoop, unlinkIfPresent } from "@titan/platform";
import type { FileCipher } from "../encryption/file-cipher.js";
import { writeSealed } from "../encryption/sealed-file.js";
import type { DataFile } from "../files/data-file.js";
import { encodeContents, encodeImageHeader, IMAGE_HEADER_BYTES } from "../format/image-format.js";
import type { SavedBlock, TableWriter } from "../keydir/table-image.js";
import type { FileHandle, FileSystem } from "../ports.js";

/** Of one write: small blocks are put together. */
const RUN_BYTES = 1024 * 1024;
/** What a sealed image is about: no data file has the id 0. */
export const WHOLE_STORE = { fileId: 0, salt: 0 };

/** The manifest that an image goes with. */
interface Moment {
  readonly storeId: string;
  readonly generation: number;
}

/**
 * Writes the image of an index that will not change any more.
 * @param manifest the one that was just written
 * @param about.cipher of the store: the image is encrypted as that is
 */
export async function writeIndexImage(
  fileSystem: FileSystem,
  path: string,
  manifest: Moment,
  about: {
    readonly files: readonly DataFile[];
    readonly cipher: FileCipher | undefined;
    readonly tables: TableWriter;
  },
): Promise<void> {
  const aside = `${path}.tmp`;
  await unlinkIfPresent(fileSystem, aside);
  const handle = await fileSystem.open(aside, "create-exclusive");
  const { blocks, numbers } = about.tables;
  const end = (sums: readonly number[]) => {
    const contents = encodeContents(about.files, sums, numbers);
    const contentsAt = IMAGE_HEADER_BYTES + bytesIn(blocks);
    const { storeId, generation } = manifest;
    const sizes = { contentsAt, contentsBytes: contents.length, contentsCrc: crc32(contents) };
    return { header: encodeImageHeader({ storeId, generation, ...sizes }), contents, contentsAt };
  };
  try {
    if (about.cipher === undefined) {
      const { header, contents, contentsAt } = end(await writeBlocks(handle, blocks));
      await handle.write(contents, contentsAt);
      await handle.write(header, 0);
    } else {
      const sums: number[] = [];
      for (const block of blocks) {
        for (const sum of sumsOf(block)) sums.push(sum);
        await turnOfEventLoop();
      }
      const { header, contents } = end(sums);
      const whole = [header, ...blocks.map(({ bytes }) => bytes), contents];
      const size = header.length + bytesIn(blocks) + contents.length;
      await writeSealed(handle, about.cipher, WHOLE_STORE, whole, size);
    }
  } finally {
    await handle.close();
  }
  await fileSystem.rename(aside, path);
}

/** Writes the blocks behind the header's place. @returns the sums of their pieces */
async function writeBlocks(handle: FileHandle, blocks: readonly SavedBlock[]): Promise<number[]> {
  const sums: number[] = [];
  let position = IMAGE_HEADER_BYTES;
  for (const run of runsOf(blocks)) {
    const [only] = run;
    const bytes =
      run.length === 1 && only !== undefined ? only.bytes : Buffer.concat(run.map((b) => b.bytes));
    const writing = handle.write(bytes, position);
    // A failure is waited for below.
    writing.catch(() => undefined);
    for (const block of run) for (const sum of sumsOf(block)) sums.push(sum);
    await writing;
    position += bytes.length;
  }
  return sums;
}

function sumsOf({ bytes, pieceBytes }: SavedBlock): number[] {
  const sums: number[] = [];
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    sums.push(crc32(bytes.subarray(at, at + pieceBytes)));
  }
  return sums;
}

/** Large blocks alone, small ones together. */
function runsOf(blocks: readonly SavedBlock[]): SavedBlock[][] {
  const runs: SavedBlock[][] = [];
  let room = 0;
  for (const block of blocks) {
    if (block.bytes.length > room) {
      runs.push([]);
      room = RUN_BYTES;
    }
    runs.at(-1)?.push(block);
    room -= block.bytes.length;
  }
  return runs;
}

function bytesIn(blocks: readonly SavedBlock[]): number {
  return blocks.reduce((sum, { bytes }) => sum + bytes.length, 0);
}
