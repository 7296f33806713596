/**
 * A buffer with a `DataView` over the same memory. Numbers go through the view several times faster
 * than through `Buffer`, but making one costs more than it saves for a single record: it is made
 * once per buffer.
 */
export class ByteView {
  readonly bytes: Buffer;
  // Copied from `bytes`, whose getters are as slow as making a view.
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
