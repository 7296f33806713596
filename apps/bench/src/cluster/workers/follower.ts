/** Keeps a continuous backup, and records how old its saved state gets. */
import { TitanClient } from "@titan/client";
import { type FollowProgress, followBackup } from "@titan/client/backup";
import { serve } from "../../processes.js";

/**
 * Starts the backup. The worker answers every message with the figures since the previous message.
 */
export async function startBackupFollower(setup: { endpoints: string[]; directory: string }) {
  let last: FollowProgress | undefined;
  let maxLagMs = 0;
  const noteLag = (): void => {
    if (last !== undefined) maxLagMs = Math.max(maxLagMs, Date.now() - last.throughMs);
  };
  void followBackup(new TitanClient({ endpoints: setup.endpoints }), setup.directory, {
    spool: `${setup.directory}-spool`,
    onWarning: (message) => console.error(message),
    onProgress: (progress) => {
      // The saved state is oldest just before the next cut is saved.
      noteLag();
      last = progress;
    },
  });
  return () => {
    noteLag();
    const figures = { maxLagMs, gaps: last?.gaps ?? 0, isRestorable: last?.isRestorable === true };
    maxLagMs = 0;
    return figures;
  };
}

serve(startBackupFollower);
