/**
 * Pairs a buffer with a `DataView` of the same memory. The view reads and writes numbers several
 * times faster than `Buffer`. Creating one costs more than it saves on a single record, so it is
 * created once per buffer.
 */
export class ByteView {
  readonly bytes: Buffer;
  // These are cached from `bytes`, whose getters are as slow as creating a view.
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;
  readonly view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.buffer = bytes.buffer;
    this.byteOffset = bytes.byteOffset;
    this.view = new DataView(this.buffer, this.byteOffset, bytes.length);
  }

  /** Allocates uninitialised memory outside of Node's pool. */
  static allocate(size: number): ByteView {
    return new ByteView(Buffer.allocUnsafeSlow(size));
  }
}
