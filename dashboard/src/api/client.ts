// Requests to the member. A request never throws: it gives a document or a problem.

import type { ProblemDocument } from "./documents";
import { parse } from "./printable";

/** Longer than the member's own bounds, so that its reason arrives first. */
const REQUEST_TIMEOUT_MS = 60_000;

export type Answer<T> = { document: T; problem?: undefined } | { document?: undefined; problem: ProblemDocument; status: number };

type Query = Record<string, string | number | null | undefined>;

/** A tag for paths: it encodes each value, so a name cannot add a segment or a query. */
export function path(parts: TemplateStringsArray, ...values: string[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

/** Leaves out empty values. */
export function withQuery(base: string, query: Query): string {
  const pairs = Object.entries(query).flatMap(([key, value]) => (value ? [[key, String(value)]] : []));
  return pairs.length > 0 ? `${base}?${new URLSearchParams(pairs)}` : base;
}

export function get<T>(url: string): Promise<Answer<T>> {
  return request(url, {}, "Check your network and the member. The page tries again by itself.");
}

export function post<T>(url: string, body: object, csrf = ""): Promise<Answer<T>> {
  const headers = { "Content-Type": "application/json", "X-Regraft-Csrf": csrf };
  const init = { method: "POST", headers, body: JSON.stringify(body) };
  return request(url, init, "It may have received the request. Check the audit log before you try again.");
}

async function request<T>(url: string, init: RequestInit, action: string): Promise<Answer<T>> {
  let response: Response;
  try {
    response = await fetch(url, { ...init, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  } catch {
    return { status: 0, problem: { reason: "NoAnswer", message: "The member does not answer.", action } };
  }
  const { status } = response;
  const body = await response
    .text()
    .then(parse)
    .catch(() => null);
  if (response.ok && body) {
    return { document: body };
  }
  if (typeof body?.reason === "string" && typeof body.message === "string") {
    return { status, problem: body };
  }
  // A proxy has answered in the member's place.
  return { status, problem: { reason: "NoAnswer", message: `The member does not answer (HTTP ${status}).`, action } };
}
