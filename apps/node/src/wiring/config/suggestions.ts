/** Suggests the intended name for a misspelled one. */

/** `; did you mean "x"?`, or nothing when no candidate is similar. */
export function didYouMean(name: string, candidates: readonly string[]): string {
  const wanted = normalized(name).slice(0, 64);
  let best: string | undefined;
  let bestDistance = Math.max(wanted.length > 4 ? 2 : 1, Math.floor(wanted.length / 4)) + 1;
  for (const candidate of candidates) {
    const known = normalized(candidate);
    // A suffix is often left out or added: TITAN_ROOT_TOKEN, grpcAddress, requestTimeoutMs.
    const sharesStem =
      wanted.length > 5 &&
      known.length > 5 &&
      (known.startsWith(wanted) || wanted.startsWith(known));
    const distance = Math.min(editDistance(wanted, known), sharesStem ? 1.5 : Infinity);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best === undefined ? "" : `; did you mean "${best}"?`;
}

/** The flag, the variable and the key of a setting have the same normalized name. */
function normalized(name: string): string {
  return name.toLowerCase().replace(/^\s*titan_|[^a-z0-9]/g, "");
}

/** Insertions, deletions and substitutions that turn `a` into `b` (Wagner and Fischer 1974). */
function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i += 1) {
    const current = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const substitution = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      current.push(Math.min(substitution, (previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}
