import { callOperator } from '../../../src/installation/operator-client.js';
import { awsRequest } from '../aws/aws-request.js';
import { query, QueryError, type QueryAnswer, type QueryParams } from '../aws/query-client.js';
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

  cloudhsm(action: string, params: object = {}): Promise<Answer> {
    const scope = { service: 'cloudhsm', region: this.region };
    return this.#send(`BaldrApiService.${action}`, params, scope);
  }

  iam(action: string, params: QueryParams = {}): Promise<QueryAnswer> {
    return query(this.#url, 'iam', action, params);
  }

  /** What the HSMs' tokens hold, compared with the ledger. */
  async describeTokens(cluster?: string): Promise<object> {
    const { clean, live, intents, scarce, lost, hsms } = await this.operate('ClusterCheck', {
      cluster,
    });
    const tokens = hsms.map(({ state, missing, superseded, unknown, toDiscard }: Answer) => ({
      state,
      faults: { missing, superseded, unknown, toDiscard },
    }));
    return { clean, live, intents, scarce, lost, tokens };
  }

  async #send(target: string, body: object, scope: object): Promise<Answer> {
    const { status, json, text } = await awsRequest(this.#url, { target, body, ...scope });
    if (status === 200) return json as Answer;
    throw new QueryError((json as Answer).__type, text);
  }
}
