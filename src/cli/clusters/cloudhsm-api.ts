import { request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { readServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import { timedOut } from '../../core/errors/timeout.js';
import { LIMITS } from '../../core/limits.js';
import { signingHeaders, type Credentials } from '../../protocol/aws/signing.js';
import { SET_UP_USER_AGENT } from '../../protocol/keyspan/key-actions.js';

export interface CloudHsmAccess {
  /** the installation's AWS endpoint */
  readonly endpoint: string;
  readonly region: string;
  readonly credentials: Credentials;
}

/**
 * Calls the CloudHSM API as an SDK would, so that the request is authorized and audited as usual.
 * @throws ServiceError if the request is rejected; KeyspanError KeyspanConnection
 */
export async function callCloudHsm(
  access: CloudHsmAccess,
  action: string,
  params: object,
): Promise<unknown> {
  const { status, answer } = await post(access, action, params).catch((cause: unknown) => {
    const what = `the AWS endpoint did not respond to ${action}`;
    const isLate = (cause as Error).name === 'AbortError';
    if (!isLate) throw new KeyspanError('KeyspanConnection', what, { cause });
    throw timedOut('KeyspanConnection', { what, limitMs: LIMITS.work_answer_timeout_ms, cause });
  });
  if (status === 200) return answer;
  const { __type: code, message, Message = message } = answer;
  throw readServiceError({ code, message: Message });
}

async function post(
  { endpoint, region, credentials }: CloudHsmAccess,
  action: string,
  params: object,
): Promise<{ status: number | undefined; answer: Record<string, unknown> }> {
  const [url, body] = [new URL(endpoint), Buffer.from(JSON.stringify(params))];
  const signed = {
    'content-type': 'application/x-amz-json-1.1',
    'x-amz-target': `BaldrApiService.${action}`,
  };
  const message = { method: 'POST', target: '/', host: url.host, headers: signed, body };
  const headers = {
    ...signingHeaders(message, { credentials, region, service: 'cloudhsm', nowMs: Date.now() }),
    'user-agent': SET_UP_USER_AGENT,
  };
  const signal = AbortSignal.timeout(LIMITS.work_answer_timeout_ms);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: 'POST', headers, signal, agent: false }, resolve)
      .once('error', reject)
      .end(body);
  });
  const answer = JSON.parse(await text(response)) as Record<string, unknown>;
  return { status: response.statusCode, answer };
}
