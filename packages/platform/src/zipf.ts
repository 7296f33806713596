/**
 * Draws from a Zipf distribution: among `count` items, the one of rank k (from 1) has a probability
 * proportional to 1/k^s.
 *
 * The method is rejection-inversion (W. Hörmann, G. Derflinger: Rejection-inversion to generate
 * variates from monotone discrete distributions, ACM TOMACS 6, 1996), which is exact and needs no
 * table. It samples from x^-s by inverting its integral H, and needs fewer than two draws per
 * result on average.
 */
import type { Random } from "./ports.js";

/**
 * YCSB's exponent. Of a million keys, the hottest gets 6 % of the calls and the hottest thousand
 * get half.
 */
const EXPONENT = 0.99;

/**
 * H(x), up to a constant. This formula requires an exponent other than 1, for which H would be the
 * logarithm.
 */
const integral = (x: number): number => x ** (1 - EXPONENT) / (1 - EXPONENT);
const inverse = (y: number): number => (y * (1 - EXPONENT)) ** (1 / (1 - EXPONENT));
const weight = (k: number): number => k ** -EXPONENT;

/** @returns a function that draws a number in [0, count), 0 most often */
export function zipf(count: number, random: Random): () => number {
  const low = integral(1.5) - weight(1);
  const high = integral(count + 0.5);
  /** A draw this close to its rank is accepted without the full test. */
  const sure = 2 - inverse(integral(2.5) - weight(2));
  return () => {
    for (;;) {
      const y = high + (random.nextInt(2 ** 32) / 2 ** 32) * (low - high);
      const x = inverse(y);
      const rank = Math.min(count, Math.max(1, Math.round(x)));
      if (rank - x <= sure || y >= integral(rank + 0.5) - weight(rank)) return rank - 1;
    }
  };
}
