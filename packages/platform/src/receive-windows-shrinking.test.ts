import { once } from "node:events";
import { createServer, type Http2Stream } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ReceiveWindows } from "./receive-windows.js";

const MIB = 1024 * 1024;
const BASE = 65_535;
const FRAME_BYTES = 16 * 1024;
const TYPE = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 };
/** The flag that confirms settings or a ping, and that ends a stream. */
const DONE = 1;
/** `POST /` for the host "a", in HPACK. */
const HEADERS = Buffer.from("838684010161", "hex");

/** Like Go's net/http, it takes credit for a frame, and may confirm settings before it sends that. */
class LateSender {
  readonly resets: number[] = [];
  streamWindow = BASE;
  readonly #socket: ReturnType<typeof connect>;
  #input = Buffer.alloc(0);
  #credit = { connection: BASE, streams: new Map<number, number>() };
  #upload = { id: -1, leftBytes: 0 };
  #taken = 0;
  #onPong = (): void => {};

  constructor(port: number) {
    this.#socket = connect({ port, host: "127.0.0.1", noDelay: true });
    onTestFinished(() => void this.#socket.destroy());
    this.#socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    this.#write(TYPE.settings, 0, 0);
    this.#socket.on("data", (chunk: Buffer) => this.#read(chunk));
  }

  begin(bytes: number): void {
    this.#upload = { id: this.#upload.id + 2, leftBytes: bytes };
    this.#credit.streams.set(this.#upload.id, this.streamWindow);
    this.#write(TYPE.headers, 4, this.#upload.id, HEADERS);
  }

  /** Sends one frame in each round trip. */
  async run(trips: number): Promise<void> {
    for (let trip = 0; trip < trips; trip += 1) {
      const { id, leftBytes } = this.#upload;
      const credit = this.#credit;
      const own = credit.streams.get(id) ?? 0;
      this.#taken = Math.max(0, Math.min(FRAME_BYTES, leftBytes, credit.connection, own));
      credit.connection -= this.#taken;
      credit.streams.set(id, own - this.#taken);
      this.#upload.leftBytes -= this.#taken;
      this.#write(TYPE.ping, 0, 0, Buffer.alloc(8));
      await new Promise<void>((resolve) => (this.#onPong = resolve));
      const flags = this.#upload.leftBytes === 0 ? DONE : 0;
      if (this.#taken > 0) this.#write(TYPE.data, flags, id, Buffer.alloc(this.#taken));
    }
  }

  #read(chunk: Buffer): void {
    this.#input = Buffer.concat([this.#input, chunk]);
    while (this.#input.length >= 9 && this.#input.length >= 9 + this.#input.readUIntBE(0, 3)) {
      const frame = this.#input.subarray(0, 9 + this.#input.readUIntBE(0, 3));
      this.#input = this.#input.subarray(frame.length);
      const [type, flags, id] = [frame[3], frame[4], frame.readUInt32BE(5)];
      if (type === TYPE.ping) this.#onPong();
      if (type === TYPE.reset) this.resets.push(frame.readUInt32BE(9));
      if (type === TYPE.windowUpdate) this.#grant(id, frame.readUInt32BE(9));
      if (type !== TYPE.settings || flags === DONE) continue;
      if (frame.length > 9) {
        const change = frame.readUInt32BE(11) - this.streamWindow;
        this.streamWindow += change;
        for (const stream of this.#credit.streams.keys()) this.#grant(stream, change);
      }
      this.#write(TYPE.settings, DONE, 0);
    }
  }

  #grant(id: number, bytes: number): void {
    if (id === 0) this.#credit.connection += bytes;
    else this.#credit.streams.set(id, (this.#credit.streams.get(id) ?? 0) + bytes);
  }

  #write(type: number, flags: number, id: number, body: Buffer = Buffer.alloc(0)): void {
    const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, id);
    head.writeUIntBE(body.length, 0, 3);
    this.#socket.write(Buffer.concat([head, body]));
  }
}

test("a sender that confirms a smaller window before its next frame is not reset", async () => {
  const clock = { monotonicMs: () => 0 };
  const windows = new ReceiveWindows({ clock, baseBytes: BASE, poolBytes: 4 * MIB });
  const server = createServer().on("stream", (stream) => {
    windows.add(stream.on("error", () => {}));
    // The first upload widens the window, and the second stays unread.
    if (stream.id === 1) stream.resume();
    else stream.on("data", () => {}).pause();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const sender = new LateSender((server.address() as AddressInfo).port);
  sender.begin(MIB);
  await sender.run(70);
  expect(sender.streamWindow).toBeGreaterThan(MIB / 2);

  const opened = once(server, "stream");
  sender.begin(2 * MIB);
  await sender.run(100);
  expect(sender.resets).toEqual([]);
  const [stream] = (await opened) as [Http2Stream];
  expect(stream.readableLength).toBeLessThan(MIB + 160 * 1024);
  const [body] = await Promise.all([buffer(stream), sender.run(200)]);
  expect([body.length, sender.resets]).toEqual([2 * MIB, []]);
});
