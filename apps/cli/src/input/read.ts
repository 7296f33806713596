/** Reads a file or standard input. Ctrl-C aborts the read. */

import { Buffer } from "node:buffer";
import type { Readable } from "node:stream";
import { decodeText } from "@titan/kv-common/import";
import { reasonOf } from "@titan/platform";
import { UsageError } from "../errors.js";
import type { CliPorts } from "../ports.js";

/** The largest value that any server can be set to take. */
export const MAX_VALUE_BYTES = 64 * 1024 * 1024;

export interface Inputs {
  /** Is `undefined` in the shell, which reads standard input itself. */
  readonly stdin: Readable | undefined;
  /** Opens a file; the stream fails when there is none. */
  readonly openFile: (path: string) => Readable;
}

/**
 * The bytes of `path`, or of standard input for `"-"`.
 * @throws UsageError when it cannot be read; whatever `signal` gives when it fires
 */
export async function* readChunks(
  inputs: Inputs,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const stream = path === "-" ? inputs.stdin : inputs.openFile(path);
  if (stream === undefined)
    throw new UsageError("the shell reads standard input itself; name a file");
  const stop = (): void => void stream.destroy(signal.reason as Error);
  signal.addEventListener("abort", stop, { once: true });
  try {
    if (signal.aborted) stop();
    for await (const chunk of stream as AsyncIterable<Uint8Array | string>) {
      yield typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    }
  } catch (error) {
    if (signal.aborted) throw error;
    const source = path === "-" ? "standard input" : path;
    throw new UsageError(`cannot read ${source}: ${reasonOf(error)}`, { cause: error });
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

/** On some systems, all readers of /dev/stdin or /dev/fd/N share one position in the file. */
export async function isRereadable(
  ports: Pick<CliPorts, "sizeOf">,
  path: string,
): Promise<boolean> {
  return !/^(-$|\/dev\/(stdin$|fd\/))/.test(path) && (await ports.sizeOf(path)) !== undefined;
}

/** The decoded text of `path`. @throws as {@link readChunks}; InputError for invalid text */
export async function readText(inputs: Inputs, path: string, signal: AbortSignal): Promise<string> {
  let text = "";
  for await (const chunk of decodeText(readChunks(inputs, path, signal))) {
    text += chunk;
    if (text.length > MAX_VALUE_BYTES) {
      throw new UsageError(`the input has more than ${MAX_VALUE_BYTES} characters`);
    }
  }
  return text;
}

/** All bytes of `path`, at most {@link MAX_VALUE_BYTES}. @throws as {@link readChunks} */
export async function readValue(
  inputs: Inputs,
  path: string,
  signal: AbortSignal,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of readChunks(inputs, path, signal)) {
    bytes += chunk.length;
    if (bytes > MAX_VALUE_BYTES) {
      throw new UsageError(
        `the maximum value size is ${MAX_VALUE_BYTES} bytes; this input is larger`,
      );
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
