export type {
  AddOptions,
  DeadLetter,
  JobContext,
  JobHandler,
  JobQueue,
  Queue,
  QueueOptions,
  QueueStats,
  Schedule,
  ScheduleOptions,
  StoredQueue,
  WorkOptions,
} from "./api.js";
export { openQueue } from "./open-queue.js";
