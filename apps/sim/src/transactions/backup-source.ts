/** Replaces the SDK's `openSource` in the bundle, because that copies a stream to a real file. */
export async function openSource(stream: AsyncIterable<Uint8Array>): Promise<object> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  const reread = (offset: number) => {
    let end = offset;
    return async (count: number): Promise<Buffer> => {
      end += count;
      return bytes.subarray(end - count, end);
    };
  };
  return { name: "the backup", read: reread(0), reread, close: async () => undefined };
}
