import { rootArn } from '../../core/arn.js';
import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { timedOut } from '../../core/errors/timeout.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { backoff } from '../../core/tasks/backoff.js';
import { line } from '../../core/text/printable-text.js';
import { quoteWord } from '../../core/text/shell-words.js';
import { toCliName } from '../../protocol/aws/cli-names.js';
import type { CloudHsmCluster } from '../../protocol/aws/cloudhsm.js';
import type { KmsAction } from '../../protocol/aws/kms.js';
import type { Credentials } from '../../protocol/aws/signing.js';
import type { ClusterSteps } from '../../protocol/setup/cluster-steps.js';
import type { HsmStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { note, printResult } from '../../terminal/output.js';
import { callCloudHsm } from './cloudhsm-api.js';
import { findCluster } from '../../installation/cluster-selection.js';
import { addHome } from '../../terminal/advised-home.js';

type Params = Readonly<Record<string, unknown>>;

export interface Place {
  readonly account: string;
  readonly region: string;
}

/** A parameter that a command shows as `words`, because it is a secret or the content of a file. */
export class ShownAs {
  readonly value: unknown;
  readonly words: string;

  constructor(words: string, value: unknown) {
    [this.words, this.value] = [words, value];
  }

  toJSON(): unknown {
    return this.value;
  }
}

const HEADING =
  'This stands for these commands. On AWS, omit `keyspan`, use your own ids, and wait for each:';
const pollMs = backoff({
  firstMs: LIMITS.cli_state_poll_first_ms,
  maxMs: LIMITS.cli_state_poll_max_ms,
});

/** The AWS requests of one command, made by an account's root and shown as they are made. */
export class AwsSteps implements ClusterSteps {
  readonly home: Home;
  readonly #options: SharedOptions;
  /** as it was before the first step */
  readonly #status: InstallationStatus;
  readonly #place: Place;
  readonly #commands: string[] = [];
  #credentials: Credentials | undefined;

  constructor(options: SharedOptions, status: InstallationStatus, place: Place) {
    this.home = findHome(options.home);
    [this.#options, this.#status, this.#place] = [options, status, place];
  }

  /** Shows shell commands on standard error. With `--json` they become part of the result. */
  show(...given: readonly string[]): void {
    const commands = given.flatMap((one) => [...this.#configureFor(one), one]);
    const heading = this.#commands.length === 0 ? [HEADING] : [];
    this.#commands.push(...commands);
    if (!this.#options.json)
      note([...heading, ...commands.map((one) => line`  ${addHome(one)}`)].join('\n'));
  }

  /** The file with a cluster's CA, as a word for the shell. */
  nameCa(cluster: string): string {
    const own = `${cluster}-ca.crt`;
    return this.#commands.some((one) => one.includes(own)) ? own : '"$CUSTOMER_CA"';
  }

  /** Unlike Keyspan's `cloudhsm-cli`, AWS's must first be told of a cluster. */
  #configureFor(command: string): string[] {
    const [, id] = /cloudhsm-cli .*--cluster-id (\S+)/.exec(command) ?? [];
    if (id === undefined) return [];
    const options = `--hsm-ca-cert ${this.nameCa(id)} --region ${this.#place.region}`;
    const configure = `configure-cli --cluster-id ${id} ${options}`;
    return this.#commands.includes(configure) ? [] : [configure];
  }

  /** Prints the command's result. */
  finish(value: object, text: string): number {
    return printResult(this.#options, { ...value, commands: this.#commands }, text);
  }

  /** @param proxyCa has no counterpart on AWS, so it is not shown */
  async kms(action: KmsAction, params: Params, proxyCa?: string): Promise<Params> {
    this.show(this.#format('kms', action, params));
    const { account, region } = this.#place;
    const request = { action, params, region, as: rootArn(account), proxyCa };
    return await callLongRunning(this.home, 'KmsCall', request);
  }

  /** Under `--require-waits`, only AWS's own action counts as waiting for a key store. */
  async pollKeyStore(id: string): Promise<void> {
    if (this.#status.settings?.['requireWaits'] !== true) return;
    const { account, region } = this.#place;
    const request = { action: 'DescribeCustomKeyStores', params: { CustomKeyStoreId: id } };
    await callLongRunning(this.home, 'KmsCall', { ...request, region, as: rootArn(account) });
  }

  async cloudHsm<Result>(action: string, params: Params): Promise<Result> {
    this.show(this.#format('cloudhsmv2', action, params));
    return await this.callCloudHsm<Result>(action, params);
  }

  /** Like `cloudHsm`, but shows nothing. */
  async callCloudHsm<Result>(action: string, params: Params): Promise<Result> {
    const { account, region } = this.#place;
    const issue = { principal: rootArn(account), seconds: 43_200 };
    this.#credentials ??= await callOperator(this.home, 'IssueCredentials', issue);
    const access = { endpoint: this.#status.endpoints.aws, region, credentials: this.#credentials };
    return (await callCloudHsm(access, action, params)) as Result;
  }

  /** @returns undefined once the cluster has been deleted */
  async describeCluster(id: string): Promise<CloudHsmCluster | undefined> {
    type Result = { readonly Clusters: readonly CloudHsmCluster[] };
    const params = { Filters: { clusterIds: [id] } };
    const [cluster] = (await this.callCloudHsm<Result>('DescribeClusters', params)).Clusters;
    return cluster?.State === 'DELETED' ? undefined : cluster;
  }

  async listHsms(id: string): Promise<readonly HsmStatus[]> {
    return findCluster(await callOperator(this.home, 'Status'), id).hsms;
  }

  refusal(message: string): Error {
    return new KeyspanError('KeyspanRefused', message);
  }

  /**
   * Polls until `find` returns something.
   * @param what completes "waiting for"
   * @throws KeyspanError KeyspanDeadlineExceeded
   */
  async waitFor<T>(what: string, find: () => Promise<T | undefined | false>): Promise<T> {
    const timeScale = Number(this.#status.settings?.['timeScale'] ?? 0);
    const timeoutMs = LIMITS.work_timeout_ms * (1 + timeScale);
    const deadline = deadlineIn(timeoutMs);
    for (let polls = 0; !hasPassed(deadline); polls++) {
      const found = await find();
      if (found) return found;
      // the early pauses stay short, because most steps take well under a second
      await pause(pollMs(Math.floor(polls / 4)));
    }
    const failure = `Gave up waiting for ${what}, which did not happen`;
    throw timedOut('KeyspanDeadlineExceeded', { what: failure, limitMs: timeoutMs });
  }

  #format(service: string, action: string, params: Params): string {
    const { account, region } = this.#place;
    const caller = account === this.#status.account ? '' : ` --as ${rootArn(account)}`;
    const options = Object.entries({ ...params, region }).flatMap(([name, value]) =>
      value === undefined ? [] : [formatOption(name, value)],
    );
    return [`keyspan aws${caller}`, service, toCliName(action), ...options].join(' ');
  }
}

/** Version 1 of the AWS CLI would download a URL that is the value of an option. */
const formatOption = (name: string, value: unknown): string =>
  typeof value === 'string' && /^https?:\/\//.test(value)
    ? `--cli-input-json ${quoteWord(JSON.stringify({ [name]: value }))}`
    : `--${toCliName(name)} ${formatValue(value)}`;

const formatValue = (value: unknown): string =>
  value instanceof ShownAs ? value.words : [value].flat().map(String).map(quoteWord).join(' ');
