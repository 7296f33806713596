export type {
  AddOptions,
  AnyTransaction,
  CallOptions as QueueCallOptions,
  DeadLetter,
  JobContext,
  JobHandler,
  Queue,
  QueueOptions,
  QueueStats,
  StoredQueue,
  WorkOptions,
} from "./api.js";
export { openQueue } from "./open-queue.js";
