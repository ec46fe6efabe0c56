// One request to a proxy with its response: as it happened, and as a report may show it.
import { asBuffer } from '../../core/bytes.js';
import type { HttpRequest, HttpResponse } from '../../protocol/xks/https-connection.js';
import type { XksOperation } from '../../protocol/xks/operations.js';
import type { ProxyPlan } from './plan.js';
import { hideSecrets } from '../../protocol/xks/secrets.js';

/** An exchange contains a signature, so reports get only a `ReportedExchange`. */
export interface Exchange {
  readonly operation: XksOperation;
  readonly request: HttpRequest;
  /** how the request differs from a valid one */
  readonly changes: readonly string[];
  /** absent if there was no response */
  response?: (HttpResponse & { readonly ms: number }) | undefined;
}

/** Only the exchange of a failure has more than `sent` and `answered`. */
export interface ReportedExchange {
  readonly sent: string;
  /** absent if there was no response */
  readonly answered?: string;
  readonly request?: {
    readonly method: string;
    readonly url: string;
    readonly headers: HttpRequest['headers'];
    readonly body: string;
  };
  readonly changes?: readonly string[];
  readonly response?: {
    readonly status: number;
    readonly contentType: string | undefined;
    readonly body: string;
  };
}

const SUMMARY_CHARS = 300;

export const summarizeRequest = ({ method, target, body }: HttpRequest): string =>
  `${method} ${target}, ${body.length} bytes`;

export function summarizeExchange(
  { request, response }: Exchange,
  plan: ProxyPlan,
): ReportedExchange {
  const sent = summarizeRequest(request);
  if (!response) return { sent };
  const text = hideSecrets(response.body.toString(), plan).slice(0, SUMMARY_CHARS);
  return { sent, answered: `${response.status} in ${Math.ceil(response.ms)} ms: ${text}` };
}

function hideSignature(headers: HttpRequest['headers']): HttpRequest['headers'] {
  const { authorization } = headers;
  if (authorization === undefined) return headers;
  return { ...headers, authorization: authorization.replace(/(?<=Signature=).+/, '[hidden]') };
}

export function describeExchange(exchange: Exchange, plan: ProxyPlan): ReportedExchange {
  const { request, changes, response } = exchange;
  return {
    ...summarizeExchange(exchange, plan),
    request: {
      method: request.method,
      url: plan.access.endpoint + request.target,
      headers: hideSignature(request.headers),
      body: asBuffer(request.body).toString(),
    },
    changes,
    ...(response && {
      response: {
        status: response.status,
        contentType: response.type && hideSecrets(response.type, plan),
        body: hideSecrets(response.body.toString(), plan),
      },
    }),
  };
}
