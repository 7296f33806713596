/** When `npm start` should stop: on a signal, or when the shell in which npm runs it exits. */

const POLL_MS = 250;
/** For this many polls after a SIGHUP, the exit of npm's shell is attributed to that hangup. */
const HANGUP_POLLS = 8;

/**
 * Calls `onStop` with the signal to stop the cluster with. SIGHUP stops it if the output goes to a
 * terminal, and calls `onReload` otherwise.
 */
export function onStopRequest(onStop, onReload = () => undefined) {
  const hasTerminal = process.stdout.isTTY || process.stderr.isTTY;
  let pollsSinceHangup = Infinity;
  let isStopping = false;
  const stop = (signal) => {
    isStopping = true;
    onStop(signal);
  };
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, stop);
  process.on("SIGHUP", () => {
    pollsSinceHangup = 0;
    if (hasTerminal) stop("SIGHUP");
    else onReload();
  });
  if (process.env.npm_lifecycle_event === undefined) return;
  // npm forwards SIGTERM only to its shell, which exits without passing it on.
  const shell = process.ppid;
  const polling = setInterval(() => {
    pollsSinceHangup += 1;
    if (process.ppid === shell) return;
    clearInterval(polling);
    // A hangup ends npm even under nohup, but the cluster must survive it. The signal may still be
    // pending at this point.
    setTimeout(() => {
      if (!isStopping && pollsSinceHangup > HANGUP_POLLS) stop("SIGTERM");
    }, POLL_MS);
  }, POLL_MS);
  polling.unref();
}
