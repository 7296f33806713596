/** Every service of the contract. The server, its access rules and the SDK all follow this list. */
import * as codec from "./gen/titan/v1/codec.js";

/** The services of titan.v1. Later releases add to it. No two methods have the same name. */
export const SERVICES = {
  kv: codec.KvServiceDefinition,
  quota: codec.QuotaServiceDefinition,
  kvExtension: codec.KvExtensionServiceDefinition,
  backup: codec.BackupServiceDefinition,
  pipeline: codec.PipelineServiceDefinition,
  access: codec.AccessServiceDefinition,
  cluster: codec.ClusterServiceDefinition,
  monitoring: codec.MonitoringServiceDefinition,
} as const;

type Services = typeof SERVICES;
type MethodTakers = { [Name in keyof Services]: (methods: Services[Name]["methods"]) => void };

/** The methods of all {@link SERVICES}, by their names in camel case. */
export type Methods = MethodTakers[keyof Services] extends (all: infer All) => void ? All : never;

/** The definitions of the methods of all {@link SERVICES}. */
export const METHODS = Object.fromEntries(
  Object.values(SERVICES).flatMap(({ methods }) => Object.entries<object>(methods)),
) as Methods;
