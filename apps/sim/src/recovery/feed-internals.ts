/** What the checks use of the SDK's reader of continuous backups, which is not public. */

type Entries = readonly Readonly<Record<"key" | "value", Uint8Array>>[];

export interface FeedCut {
  readonly sequence: number;
  readonly timeMs: number;
  readonly revisions: readonly number[];
}

export interface FeedBase {
  readonly name: string;
  readonly from: number;
  readonly ready: number;
  readonly run: number;
}

interface Delta {
  readonly cut: FeedCut;
  pages(): AsyncIterable<{ readonly puts: Entries; readonly deletes: readonly Uint8Array[] }>;
}

type FeedStep =
  | { readonly type: "delta"; readonly delta: Delta }
  | { readonly type: "end"; readonly throughMs: number }
  | { readonly type: "gap" };

export interface Feed {
  intervals(): Promise<Readonly<Record<"from" | "to", string>>[]>;
  plan(at: number | "latest"): Promise<{ readonly cut: FeedCut }>;
  bases(): Promise<FeedBase[]>;
  cut(sequence: number): Promise<FeedCut>;
  next(after: FeedCut): Promise<FeedStep>;
  openBase(base: FeedBase): Promise<{
    pages(): AsyncIterable<{ readonly entries: Entries }>;
    close(): Promise<void>;
  }>;
}
