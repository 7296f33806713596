export { EventQueue, type QueuedEvent } from "@titan/platform/testing";
