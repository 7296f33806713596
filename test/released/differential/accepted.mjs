/**
 * The accepted differences in behavior, by the commit of the older release. An entry describes either
 * the wrong result that it `corrects`, or the older program that it `restores` (makes work again). Its
 * `matches` function must account for every difference in a step, so it checks the cause in the
 * program, the direction of the change, and that nothing else has changed.
 *
 * @typedef {object} Entry
 * @property {string} [corrects]
 * @property {string} [restores]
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

/** @type {Record<string, Entry[]>} */
export const ACCEPTED = {
  aeb374e7: [
    {
      restores: "A script for 0.5.0 exits soon after it has given up a lock, lease or snapshot.",
      matches: isExitBeforeCleanup,
    },
  ],
};
