/**
 * Creates the request handling that all protocols share, with admission control and memory budgets.
 */

import { randomHex } from "@titan/platform";
import { ClientRates } from "../cluster/limits/rates.js";
import { type Logger, loggerOf } from "../model/logger.js";
import { MemoryBudget } from "../model/memory-budget.js";
import { callPlanOf, type MemoryPlan, memoryPlanOf } from "../model/settings/memory-settings.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import type { Timers } from "../model/waiting.js";
import { toKvLimits } from "../routing/open-routing.js";
import { Admission } from "./rpc/admission.js";
import type { CallMonitor } from "./rpc/call-monitor.js";
import { type Caller, Calls, type RequestContext } from "./rpc/calls.js";
import { RecentCalls } from "./rpc/recent-calls.js";
import { RpcErrors } from "./rpc/rpc-error.js";

interface CallsSetup {
  readonly settings: Settings;
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly monitor: CallMonitor | undefined;
  readonly callerOf: (context: RequestContext) => Caller;
}

export interface OpenCalls extends Omit<CallsSetup, "callerOf"> {
  /** Makes handlers of calls on keys. */
  readonly calls: Calls;
  readonly adminCalls: Calls;
  readonly admission: Admission;
  readonly adminAdmission: Admission;
  readonly budgets: CallBudgets;
  readonly errors: RpcErrors;
  readonly recent: Record<"read" | "write", RecentCalls>;
}

/** Administrative calls are admitted apart from those on keys, so neither starves the other. */
const CLUSTER_LIMITS = { concurrentRequests: 1024, concurrentScans: 1, requestBytes: 16_777_216 };
const INCIDENT_DIGITS = 16;
/**
 * The share of `--max-request-bytes` for requests that are still arriving. It is below 1, so that
 * large requests queue before admission control would refuse them.
 */
const UPLOAD_SHARE = 0.75;

type CallBudgets = Readonly<Record<"uploads" | "answers" | "peerAnswers", MemoryBudget>>;

export function openCalls(setup: CallsSetup): OpenCalls {
  const { settings, ports, logger, monitor, callerOf } = setup;
  const budgets = createBudgets(memoryPlanOf(settings), ports.clock);
  const admission = admissionOf(settings, ports, budgets);
  const adminAdmission = new Admission(CLUSTER_LIMITS);
  const recent = { read: new RecentCalls(ports.clock), write: new RecentCalls(ports.clock) };
  const errors = new RpcErrors({
    logger: loggerOf(logger, "grpc"),
    nextIncident: () => randomHex(ports.random, INCIDENT_DIGITS),
  });
  const calls = new Calls(admission, errors, callerOf, monitor, recent);
  const adminCalls = new Calls(adminAdmission, errors, callerOf, monitor);
  return { ...setup, calls, adminCalls, admission, adminAdmission, budgets, errors, recent };
}

/** Peers have their own budget, so that nodes which forward to each other cannot deadlock. */
function createBudgets(plan: MemoryPlan, clock: Timers): CallBudgets {
  const { answerBytes, peerAnswerBytes } = callPlanOf(plan);
  return {
    uploads: new MemoryBudget(UPLOAD_SHARE * plan.requestBytes, clock),
    answers: new MemoryBudget(answerBytes, clock),
    peerAnswers: new MemoryBudget(peerAnswerBytes, clock),
  };
}

function admissionOf(settings: Settings, { clock }: StorePorts, budgets: CallBudgets): Admission {
  const { maxClientRate } = settings;
  return new Admission({
    concurrentRequests: settings.maxConcurrentRequests,
    concurrentScans: settings.maxConcurrentScans,
    concurrentWatches: callPlanOf(memoryPlanOf(settings)).watches,
    requestBytes: memoryPlanOf(settings).requestBytes,
    clientRequests: settings.maxClientRequests,
    clientWatches: settings.maxClientWatches,
    clientRates: maxClientRate > 0 ? new ClientRates(maxClientRate, clock) : undefined,
    answers: { ...toKvLimits(settings), budget: budgets.answers },
  });
}
