/** The command's interface to its process. */
import type { OptionalPorts } from "../model/options.js";

/** The reader of the output has gone. The command ends without an error. */
export class OutputClosed extends Error {
  override readonly name: string = "OutputClosed";
}

export interface CliPorts {
  readonly stdin: AsyncIterable<Uint8Array>;
  /** Resolves once there is room for more. @throws OutputClosed */
  readonly write: (output: Uint8Array | string) => Promise<void>;
  /** Whether `write` goes to a terminal. @default false */
  readonly isTerminal?: boolean | undefined;
  readonly writeError: (text: string) => void;
  /** Replaces the progress line; `""` removes it. Absent without a terminal. */
  readonly showStatus?: ((text: string) => void) | undefined;
  readonly openInput: (path: string) => AsyncIterable<Uint8Array>;
  /** Whether `openInput` can read the path twice, unlike a pipe. @default never */
  readonly isRereadable?: ((path: string) => Promise<boolean>) | undefined;
  /** Writes all of `chunks` to a new file, synced; the file appears only when it is complete. */
  readonly writeFile: (path: string, chunks: AsyncIterable<Uint8Array>) => Promise<void>;
  /** The environment variables of the process. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The store's ports, which tests replace. @default the real ones */
  readonly store?: OptionalPorts | undefined;
}
