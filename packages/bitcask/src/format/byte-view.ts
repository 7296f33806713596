/**
 * A buffer with a `DataView` over the same memory. Numbers go through the view several times faster than
 * through `Buffer`, but making one costs more than it saves for a single record: it is made once per
 * buffer.
 */
export class ByteView {
  readonly bytes: Buffer;
  // Where `bytes` lie: asking them for it takes as long as making a view of it.
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;
  readonly view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.buffer = bytes.buffer;
    this.byteOffset = bytes.byteOffset;
    this.view = new DataView(this.buffer, this.byteOffset, bytes.length);
  }

  /** Uninitialised memory of its own. */
  static allocate(size: number): ByteView {
    return new ByteView(Buffer.allocUnsafeSlow(size));
  }
}
