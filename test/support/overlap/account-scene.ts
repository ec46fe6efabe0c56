import { Endpoints } from './endpoints.js';
import { HoldingDaemon } from './holding-daemon.js';
import { change, type Operation, type Scene, type Traits } from './operations.js';
import { SavedStates } from './saved-states.js';

export const ALLOW_ALL = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
});

/** A KMS key, an IAM user and a bucket, both called `old`. Each table observes its own part. */
export class AccountScene implements Scene, AsyncDisposable {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  readonly saved: SavedStates;
  /** by the name of their parameter, the ids that the first state has and a table prepares */
  ids: Record<string, string> = {};
  #firstKeyId = '';

  private constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.saved = new SavedStates(endpoints);
  }

  static async open(): Promise<AccountScene> {
    const daemon = await HoldingDaemon.start({ hsms: 1, settings: { pkcs11Profile: 'softhsm' } });
    const endpoints = await Endpoints.open(daemon.fixture);
    const scene = new AccountScene(daemon, endpoints);
    scene.#firstKeyId = (await endpoints.kms('CreateKey')).KeyMetadata.KeyId;
    await endpoints.iam('CreateUser', { UserName: 'old' });
    await endpoints.s3('PUT /old');
    await scene.saved.saveFirstState();
    return scene;
  }

  /** Creates a KMS key, which takes the first one's place in `ids`. */
  async createKey(params: object = {}): Promise<void> {
    const { KeyId, Arn } = (await this.endpoints.kms('CreateKey', params)).KeyMetadata;
    Object.assign(this.ids, { KeyId, KeyArn: Arn });
  }

  async reset(): Promise<void> {
    await this.saved.clear();
    await this.saved.restoreFirstState();
    this.ids = { KeyId: this.#firstKeyId };
  }

  async observe(): Promise<object> {
    return {};
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}

export type AccountOperation = Operation<AccountScene>;

// oxlint-disable-next-line typescript/no-explicit-any
type Params = Record<string, any>;
const SENDERS = { kms: 'kms', iam: 'iam', ec2: 'ec2', logs: 'logs', operator: 'operate' } as const;

/** One request, whose parameters may depend on the scene's ids and on its place in the pair. */
export function request(
  service: keyof typeof SENDERS,
  action: string,
  params: Params | ((ids: AccountScene['ids'], place: number) => Params),
  traits: Traits = {},
): AccountOperation {
  return change(
    action,
    ({ endpoints, ids }, place) =>
      endpoints[SENDERS[service]](
        action,
        typeof params === 'function' ? params(ids, place) : params,
      ),
    { actions: [`${service}:${action}`], ...traits },
  );
}
