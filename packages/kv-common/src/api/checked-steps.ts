/**
 * Makes an iterator call `check` before each step, in the context of whoever takes the step. If
 * `check` throws, that step fails, and the iterator stays where it was. A check within a generator
 * would end it, so that its owner would later miss the remaining rows.
 */

export function checkSteps<I extends Iterator<unknown>>(iterator: I, check: () => void): I {
  const next = iterator.next.bind(iterator);
  iterator.next = () => {
    check();
    return next();
  };
  return iterator;
}

export function checkAsyncSteps<I extends AsyncIterator<unknown>>(
  iterator: I,
  check: () => void,
): I {
  const next = iterator.next.bind(iterator);
  iterator.next = () => {
    try {
      check();
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- it is passed on as it came
      return Promise.reject(error);
    }
    return next();
  };
  return iterator;
}
