/**
 * The accepted differences in behavior, by the commit of the older release. An entry describes either
 * the wrong result that it `corrects`, or the older program that it `restores` (makes work again). Its
 * `matches` function must account for every difference in a step, so it checks the cause in the
 * program, the direction of the change, and that nothing else has changed.
 *
 * @typedef {object} Entry
 * @property {string} [corrects]
 * @property {string} [restores]
 * @property {boolean} [changesFiles] whether the step leaves different files, which later steps could notice
 * @property {(difference: import("./compare.mjs").Difference) => boolean} matches
 */

/** Matches a step that gives up a call with a cleanup, and then ends the program. */
const ABANDONED_CALL =
  /^\[server\.\w+\(\w*\), await together\(\[db\.(tryLock|lease|snapshot)\(.*exits/;

/** @param {import("./compare.mjs").Difference} difference */
function isExitBeforeCleanup({ call, changes }) {
  const isSooner = ({ path, after }) =>
    path.join() === "result,2" && after === "exits within 2500 ms";
  return ABANDONED_CALL.test(call) && changes.every(isSooner);
}

/**
 * Matches a merge that frees more bytes from the same files, and perhaps needs no new one.
 * @param {import("./compare.mjs").Difference} difference
 */
function isMergeThatFreesMore({ call, changes }) {
  const freesMore = ({ path, before, after }) =>
    path.join() === "result,bytesReclaimed" && after > before;
  const createsFewer = ({ path, before, after }) =>
    path.join() === "result,filesCreated" && after < before;
  if (!/^\w+\.merge\(/.test(call) || !changes.some(freesMore)) return false;
  return changes.every((change) => freesMore(change) || createsFewer(change));
}

/** @type {Record<string, Entry[]>} */
export const ACCEPTED = {
  aeb374e7: [
    {
      restores: "A script for 0.5.0 exits soon after it has given up a lock, lease or snapshot.",
      matches: isExitBeforeCleanup,
    },
    {
      corrects: "A merge kept the tombstones of deleted keys beside lasting data.",
      changesFiles: true,
      matches: isMergeThatFreesMore,
    },
  ],
};
