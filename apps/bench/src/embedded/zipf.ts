/** Key numbers that follow Zipf's law, scattered as by YCSB's ScrambledZipfian. */
import { zipf } from "@titan/testkit";
import { Random } from "./key-space.js";

/** @returns a function that draws from [0, count), with the popular numbers spread over all of it */
export function scatteredZipf(count: number, seed: number): () => number {
  const drawRank = zipf(count, new Random(seed));
  const stride = coprimeTo(count);
  return () => (drawRank() * stride) % count;
}

/** A stride of about 0.618 × count: `i * stride % count` visits every number once. */
export function coprimeTo(count: number): number {
  let stride = Math.max(1, Math.floor(count * 0.618));
  while (greatestCommonDivisor(stride, count) !== 1) stride += 1;
  return stride;
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
