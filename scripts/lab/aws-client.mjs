// A light AWS client for the history scenario. It never retries, so one call is one request.
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { signedHeaders } from '../benchmarks/kms.mjs';
import { ACCESS_KEY } from './machine.mjs';

export const REGION = 'us-east-1';
const agent = new Agent({ keepAlive: true });

/** An error that Keyspan returned. Any other error means that there was no answer. */
export class AwsError extends Error {
  constructor(status, body) {
    const [, json, xml] = /"__type":"(?:[^"#]*#)?(\w+)"|<Code>(\w+)</.exec(body) ?? [];
    super(body);
    this.status = status;
    this.code = json ?? xml ?? `HTTP ${status}`;
  }

  /** Whether it says nothing about the records: the machine cannot serve, or its clock is off. */
  get isInconclusive() {
    return this.status >= 500 || /Signature (?:expired|not yet current)/.test(this.message);
  }
}

export class AwsClient {
  constructor(machine, { accessKey = ACCESS_KEY, timeoutMs }) {
    Object.assign(this, { machine, accessKey, timeoutMs });
  }

  /** A client for another caller. */
  as(accessKey) {
    return new AwsClient(this.machine, { accessKey, timeoutMs: this.timeoutMs });
  }

  async kms(action, params) {
    const type = 'application/x-amz-json-1.1';
    const headers = { 'content-type': type, 'x-amz-target': `TrentService.${action}` };
    return JSON.parse((await this.#send('kms', headers, JSON.stringify(params))) || '{}');
  }

  /** @returns the XML of the answer */
  iam(Action, params) {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', ...params }).toString();
    return this.#send('iam', { 'content-type': 'application/x-www-form-urlencoded' }, body);
  }

  async #send(service, others, body) {
    const { url } = this.machine;
    const headers = signedHeaders(
      { url, service, region: REGION, ...this.accessKey },
      others,
      body,
    );
    const options = { method: 'POST', headers, agent, timeout: this.timeoutMs };
    const response = await new Promise((resolve, reject) => {
      const sent = request(url, options, resolve).on('error', reject);
      sent.on('timeout', () => sent.destroy(new Error('no answer'))).end(body);
    });
    const answer = await text(response);
    if (response.statusCode === 200) return answer;
    throw new AwsError(response.statusCode, answer);
  }
}
