/** The OpenAPI document, which is derived from the routes. */

import { OpenApiGeneratorV3, type RouteConfig } from "@asteasolutions/zod-to-openapi";
import { z } from "zod";
import { VERSION } from "../../model/version.js";
import { json, type Route } from "./route.js";

const ERROR = z
  .object({
    error: z.object({
      status: z.string().describe("The kind of failure, by its name in gRPC."),
      reason: z.string().describe("The stable code to test, such as KEY_NOT_FOUND."),
      message: z.string(),
      outcome: z
        .enum(["not-applied", "unknown"])
        .describe("With `unknown`, a write may have been applied, or may still be."),
      metadata: z.record(z.string(), z.string()),
      retryAfterMs: z.int().optional().describe("Set if it makes sense to try again."),
    }),
  })
  .meta({ id: "Error" });

const FAILED = { description: "The request has failed.", content: json(ERROR) };

/** Generates the document in OpenAPI 3.0, which more code generators support than 3.1. */
export function openApiDocument(routes: readonly Route[]): object {
  const bearer = { type: "http", scheme: "bearer" } as const;
  const generator = new OpenApiGeneratorV3([
    { type: "component", componentType: "securitySchemes", name: "token", component: bearer },
    ...routes.map((route) => ({ type: "route" as const, route: toOperation(route) })),
  ]);
  return generator.generateDocument({
    openapi: "3.0.3",
    info: { title: "Titan HTTP API", version: VERSION, license: { name: "MIT" } },
    // Relative to the document, so it holds behind a proxy with a path prefix too.
    servers: [{ url: ".." }],
    security: [{ token: [] }, {}],
  });
}

function toOperation(route: Route): RouteConfig {
  const { operationId, path, summary, query, headers = {}, body } = route;
  const name = /\{(\w+)\}$/.exec(path)?.[1];
  const responses = Object.entries({ ...route.responses, default: FAILED }).map(
    ([status, response]: [string, Route["responses"][number]]) => [
      status,
      {
        description: response.description,
        ...(response.content && { content: toContent(response.content) }),
        ...(response.headers && { headers: z.object(response.headers) }),
      },
    ],
  );
  return {
    operationId,
    method: route.method.toLowerCase() as RouteConfig["method"],
    path,
    summary,
    ...(route.isPublic && { security: [] }),
    request: {
      query: z.object(query),
      headers: z.object(headers),
      ...(name !== undefined && { params: z.object({ [name]: z.string() }) }),
      ...(body && { body: { required: true, content: toContent(body) } }),
    },
    responses: Object.fromEntries(responses) as RouteConfig["responses"],
  };
}

function toContent(schemas: NonNullable<Route["body"]>) {
  return Object.fromEntries(Object.entries(schemas).map(([type, schema]) => [type, { schema }]));
}
