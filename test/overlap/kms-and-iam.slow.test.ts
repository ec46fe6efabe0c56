// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { Endpoints, type Answer } from '../support/overlap/endpoints.js';
import { HoldingDaemon } from '../support/overlap/holding-daemon.js';
import { change, valueOrCode, type Operation, type Scene } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import { RESTORE, SavedStates } from '../support/overlap/saved-states.js';

const PLAINTEXT = { Plaintext: Buffer.from('dear bob').toString('base64') };
const OTHER_REGION = 'eu-west-1';
const ALLOW_ALL = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
});

/** A KMS key, an IAM user and a policy. */
class AccountScene implements Scene {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  readonly saved: SavedStates;
  keyId = '';
  policyArn = '';
  #firstKeyId = '';

  constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.saved = new SavedStates(endpoints);
  }

  async populate(): Promise<void> {
    const { endpoints } = this;
    this.#firstKeyId = (await endpoints.kms('CreateKey')).KeyMetadata.KeyId;
    await endpoints.iam('CreateUser', { UserName: 'old' });
    const policy = await endpoints.iam('CreatePolicy', {
      PolicyName: 'old',
      PolicyDocument: ALLOW_ALL,
    });
    this.policyArn = policy.one('Arn');
    await this.saved.saveFirstState();
  }

  onKey(action: string, params: object = {}): Promise<Answer> {
    return this.endpoints.kms(action, { KeyId: this.keyId, ...params });
  }

  async reset(): Promise<void> {
    await this.saved.restoreFirstState();
    this.keyId = this.#firstKeyId;
  }

  async observe(): Promise<object> {
    const { endpoints } = this;
    const { Aliases } = await endpoints.kms('ListAliases');
    const policies = await endpoints.iam('ListPolicies', { Scope: 'Local' });
    return {
      key: await valueOrCode(this.#describeKey()),
      aliases: Aliases.map(({ AliasName }: Answer) => AliasName),
      keysInOtherRegion: (await endpoints.kms('ListKeys', {}, OTHER_REGION)).Keys.length,
      accessKeys: await valueOrCode(this.#countAccessKeys()),
      attachments: policies.all('AttachmentCount'),
      ...(await endpoints.describeTokens()),
    };
  }

  async #describeKey(): Promise<object> {
    return {
      state: (await this.onKey('DescribeKey')).KeyMetadata.KeyState,
      rotations: (await this.onKey('ListKeyRotations')).Rotations.length,
      grants: (await this.onKey('ListGrants')).Grants.length,
    };
  }

  async #countAccessKeys(): Promise<number> {
    const keys = await this.endpoints.iam('ListAccessKeys', { UserName: 'old' });
    return keys.all('AccessKeyId').length;
  }
}

let scene: AccountScene;
beforeAll(async () => {
  const daemon = await HoldingDaemon.start({ hsms: 1 });
  scene = new AccountScene(daemon, await Endpoints.open(daemon.fixture));
  await scene.populate();
});
afterAll(() => scene.daemon[Symbol.asyncDispose]());

const onKey = (action: string, params: object = {}): Operation<AccountScene> =>
  change(action, () => scene.onKey(action, params));

const ROTATE = onKey('RotateKeyOnDemand');

testPairs(() => scene, {
  name: 'a KMS key',
  operations: [
    { ...onKey('Encrypt', PLAINTEXT), isReadOnly: true },
    ROTATE,
    onKey('DisableKey'),
    onKey('ScheduleKeyDeletion'),
    change('CreateAlias', ({ endpoints, keyId }) =>
      endpoints.kms('CreateAlias', { AliasName: 'alias/new', TargetKeyId: keyId }),
    ),
    change('CreateGrant', ({ endpoints }) =>
      scene.onKey('CreateGrant', {
        GranteePrincipal: `arn:aws:iam::${endpoints.account}:root`,
        Operations: ['Decrypt'],
      }),
    ),
  ],
});

testPairs(() => scene, {
  name: 'a multi-Region key that a restore removes',
  async prepare({ endpoints }) {
    scene.keyId = (await endpoints.kms('CreateKey', { MultiRegion: true })).KeyMetadata.KeyId;
    await scene.onKey('ReplicateKey', { ReplicaRegion: OTHER_REGION });
  },
  operations: [ROTATE, onKey('UpdatePrimaryRegion', { PrimaryRegion: OTHER_REGION }), RESTORE],
  regressions: [[ROTATE, RESTORE, 'answer to HSM generate #1']],
});

const onUser = (action: string): Operation<AccountScene> =>
  change(action, ({ endpoints }) => endpoints.iam(action, { UserName: 'old' }));

testPairs(() => scene, {
  name: 'an IAM user',
  operations: [
    onUser('DeleteUser'),
    onUser('CreateAccessKey'),
    change('AttachUserPolicy', ({ endpoints, policyArn }) =>
      endpoints.iam('AttachUserPolicy', { UserName: 'old', PolicyArn: policyArn }),
    ),
    change('DeletePolicy', ({ endpoints, policyArn }) =>
      endpoints.iam('DeletePolicy', { PolicyArn: policyArn }),
    ),
    RESTORE,
  ],
});
