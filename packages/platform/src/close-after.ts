/**
 * Runs `work`, and then closes `resource`. A failure to close is thrown only if `work` has
 * succeeded. With `finally` or `await using`, it would hide the first error and its `code`.
 */
export async function closeAfter<T>(
  resource: { close(): Promise<unknown> },
  work: () => Promise<T>,
): Promise<T> {
  let result: T;
  try {
    result = await work();
  } catch (error) {
    await resource.close().catch(() => undefined);
    throw error;
  }
  await resource.close();
  return result;
}
