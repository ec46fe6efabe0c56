import { hash } from 'node:crypto';
import { callOperator } from '../../../src/installation/operator-client.js';
import { awsRequest, wire } from '../aws/aws-request.js';
import { query, QueryAnswer, QueryError, type QueryParams } from '../aws/query-client.js';
import { signedHeaders } from '../aws/sigv4-signer.js';
import type { DaemonFixture } from '../daemon/daemon-fixture.js';

/** An answer in JSON. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Answer = Record<string, any>;

/** Groups a list's items by a field, so that their order does not matter. */
export function groupBy(items: readonly Answer[], field: string): Record<string, Answer[]> {
  const groups: Record<string, Answer[]> = {};
  const sorted = items.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
  for (const { [field]: name, ...rest } of sorted) (groups[name] ??= []).push(rest);
  return groups;
}

/** Clients of a daemon's AWS endpoint and operator socket. A retry would hide a wrong result. */
export class Endpoints {
  readonly #daemon: DaemonFixture;
  readonly #url: string;
  readonly account: string;
  readonly region: string;

  private constructor(daemon: DaemonFixture, { endpoints, account, region }: Answer) {
    this.#daemon = daemon;
    this.#url = endpoints.aws;
    this.account = account;
    this.region = region;
  }

  static async open(daemon: DaemonFixture): Promise<Endpoints> {
    return new Endpoints(daemon, await callOperator(daemon.home, 'Status'));
  }

  operate(action: string, params: object = {}): Promise<Answer> {
    return callOperator(this.#daemon.home, action, params);
  }

  kms(action: string, params: object = {}, region = this.region): Promise<Answer> {
    return this.#send(`TrentService.${action}`, params, { service: 'kms', region });
  }

  cloudhsm(action: string, params: object = {}, region = this.region): Promise<Answer> {
    return this.#send(`BaldrApiService.${action}`, params, { service: 'cloudhsm', region });
  }

  logs(action: string, params: object = {}): Promise<Answer> {
    return this.#send(`Logs_20140328.${action}`, params, { service: 'logs', region: this.region });
  }

  ec2(action: string, params: QueryParams = {}): Promise<QueryAnswer> {
    return query(this.#url, 'ec2', action, params);
  }

  /**
   * @param line the method and the target, such as `GET /bucket?acl`
   * @returns the response's body
   */
  async s3(line: string, body = '', extra: Record<string, string> = {}): Promise<string> {
    const [method, path, search] = line.split(/[ ?]/);
    const digest = body ? { 'content-md5': hash('md5', body, 'base64') } : {};
    const request = {
      method,
      path,
      query: Object.fromEntries(new URLSearchParams(search)),
      headers: { host: new URL(this.#url).host, ...digest, ...extra },
      body,
    };
    const headers = await signedHeaders(request, { service: 's3' });
    const { text } = await wire(this.#url + line.split(' ')[1], { method, headers, body });
    // a copy or a completion may also fail with the status 200
    if (text.includes('<Error>')) throw new QueryError(new QueryAnswer(text).one('Code'), text);
    return text;
  }

  iam(action: string, params: QueryParams = {}): Promise<QueryAnswer> {
    return query(this.#url, 'iam', action, params);
  }

  /** What the HSMs' tokens hold, compared with the ledger. */
  async describeTokens(cluster?: string): Promise<object> {
    const check = await this.operate('ClusterCheck', { cluster });
    const { clean, live, intents, underReplicated, lost, hsms } = check;
    const tokens = hsms.map(({ state, missing, superseded, unknown, toDiscard }: Answer) => ({
      state,
      faults: { missing, superseded, unknown, toDiscard },
    }));
    return { clean, live, intents, underReplicated, lost, tokens };
  }

  async #send(target: string, body: object, scope: object): Promise<Answer> {
    const { status, json, text } = await awsRequest(this.#url, { target, body, ...scope });
    if (status === 200) return json as Answer;
    throw new QueryError((json as Answer).__type, text);
  }
}
