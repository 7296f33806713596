export type {
  AddOptions,
  AnyTransaction,
  CallOptions as QueueCallOptions,
  DeadLetter,
  JobContext,
  JobHandler,
  Queue,
  QueueOptions,
  WorkOptions,
} from "./api.js";
export { openQueue } from "./open-queue.js";
