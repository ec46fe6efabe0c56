// A cluster with users and keys, some of them newer than its backup, and perhaps a key store.
import { verify } from 'node:crypto';
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { expect } from 'vitest';
import { CLI_PROMPT } from '../../../src/protocol/review-terms.js';
import { REGION } from '../aws/cloudhsm-account.js';
import { PASSWORD, toScript } from './remedy-script.js';
import { AS_ADMIN, ReviewedCluster } from './reviewed-cluster.js';

export interface Usage {
  readonly subnets: number;
  readonly hsms: number;
  readonly hasStore: boolean;
  readonly hasCopy: boolean;
  readonly hasLaterKmsKey: boolean;
  /** whether one user has more keys than a page of `key list` shows */
  readonly hasManyKeys: boolean;
}

export const RETENTION_DAYS = 200;
export const TAGS = [{ Key: 'team', Value: 'orders and invoices' }];

const asUser = (name: string) =>
  `CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=${name}:${PASSWORD} cloudhsm-cli`;

export class UsedCluster {
  readonly reviewed: ReviewedCluster;
  readonly hasStore: boolean;
  hsmCount: number;
  /** what the review said at the time of the earlier backup */
  earlierFindings: string[] = [];
  readonly #keys: { key: string; owner: string; pem: string }[] = [];
  readonly #ciphertexts: string[] = [];

  private constructor(reviewed: ReviewedCluster, { hsms, hasStore }: Usage) {
    this.reviewed = reviewed;
    this.hasStore = hasStore;
    this.hsmCount = hsms;
  }

  static async start(usage: Usage): Promise<UsedCluster> {
    const reviewed = await ReviewedCluster.start({ ...usage, hsms: Math.min(usage.hsms, 2) });
    const cluster = new UsedCluster(reviewed, usage);
    const { account, id, variables } = reviewed;
    if (usage.hsms === 4) await cluster.#addHsms(id, ['a', 'b'], 4);
    await reviewed.shell(`aws cloudhsmv2 modify-cluster --cluster-id ${id} \
      --backup-retention-policy Type=DAYS,Value=${RETENTION_DAYS}`);
    await account.client.send(new sdk.TagResourceCommand({ ResourceId: id, TagList: TAGS }));
    await cluster.createKey('early', 'orders');
    for (const label of usage.hasManyKeys ? ['third', 'fourth', 'fifth'] : []) {
      await cluster.createKey(label, 'orders');
    }
    if (usage.hasStore) await reviewed.createStore();
    if (usage.hasStore) await cluster.createKmsKey();
    variables.EARLIER_BACKUP = await reviewed.backUp();
    if (usage.hasCopy) {
      await reviewed.shell(`aws cloudhsmv2 copy-backup-to-region --backup-id "$EARLIER_BACKUP" \
        --destination-region "$REMOTE_REGION"`);
    }
    cluster.earlierFindings = (await reviewed.review()).findings.map(({ subject }) => subject);

    await reviewed.createUser('erin');
    await cluster.createKey('later', 'orders');
    await cluster.createKey('erins', 'erin');
    if (!usage.hasStore) return cluster;
    // KMS changes the password of kmsuser at each connection
    await reviewed.switchStore('Disconnect');
    await reviewed.switchStore('Connect');
    if (usage.hasLaterKmsKey) await cluster.createKmsKey();
    return cluster;
  }

  async #addHsms(id: string, zones: readonly string[], total: number): Promise<void> {
    const { account } = this.reviewed;
    for (const [at, zone] of zones.entries()) {
      await account.createHsm(id, { AvailabilityZone: REGION + zone });
      await account.active(id, total - zones.length + at + 1);
    }
  }

  async createKey(label: string, owner: string): Promise<void> {
    const { hsms } = this.reviewed;
    const session = await this.reviewed.logIn(owner, 'crypto-user');
    const { publicKey, privateKey } = await hsms.ask('KeyGeneratePair', {
      session,
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: { label: `public-${label}` },
      privateKey: { label, attributes: { sign: true, extractable: false } },
      availabilityCheck: false,
    });
    const { pem } = await hsms.ask('KeyPublic', { session, key: publicKey['key-reference'] });
    await hsms.ask('UserLogout', { session });
    this.#keys.push({ key: privateKey['key-reference'], owner, pem });
  }

  async createKmsKey(): Promise<void> {
    const { reviewed } = this;
    const { KeyMetadata } = await reviewed.kms('CreateKey', {
      ...reviewed.store,
      Origin: 'AWS_CLOUDHSM',
    });
    const encrypted = await reviewed.kms('Encrypt', {
      KeyId: KeyMetadata.KeyId,
      Plaintext: 'b3Jk',
    });
    this.#ciphertexts.push(encrypted.CiphertextBlob);
  }

  async #createCopy(backup: string, hsms: number): Promise<sdk.Cluster> {
    const { account, id } = this.reviewed;
    const original = await account.cluster(id);
    const copy = await account.create({
      SourceBackupId: backup,
      SubnetIds: Object.values(original.SubnetMapping),
      BackupRetentionPolicy: original.BackupRetentionPolicy,
      TagList: TAGS,
    });
    await this.#addHsms(copy.ClusterId, ['a', 'b'].slice(0, hsms), hsms);
    return copy;
  }

  /** Goes on with a copy of the cluster. @returns the id of the original */
  async restore(backup?: string): Promise<string> {
    const { reviewed } = this;
    const original = reviewed.id;
    this.hsmCount = Math.min(this.hsmCount, 2);
    const copy = await this.#createCopy(backup ?? (await reviewed.backUp()), this.hsmCount);
    reviewed.id = copy.ClusterId;
    reviewed.group = copy.SecurityGroup;
    await reviewed.configure();
    return original;
  }

  /** Moves the key store to the present cluster, without comparing any keys. */
  async moveStore(): Promise<void> {
    const { reviewed } = this;
    await reviewed.switchStore('Disconnect');
    await reviewed.changeKmsUserPassword(PASSWORD);
    const destination = { CloudHsmClusterId: reviewed.id, KeyStorePassword: PASSWORD };
    await reviewed.kms('UpdateCustomKeyStore', { ...reviewed.store, ...destination });
    expect(await reviewed.switchStore('Connect')).toBe('CONNECTED');
  }

  /** Copies the material of KMS keys out of a backup, through a temporary cluster. */
  async recoverMaterial(backup: string, arns: readonly string[]): Promise<void> {
    const { reviewed } = this;
    const { ClusterId: source } = await this.#createCopy(backup, 1);
    await reviewed.shell(`configure-cli add-cluster --cluster-id ${source} --region ${REGION} \
        --hsm-ca-cert ca.crt --disable-key-availability-check
      for arn in ${arns.join(' ')}; do
        ${AS_ADMIN} key replicate --filter attr.label=$arn \
          --source-cluster-id ${source} --destination-cluster-id ${reviewed.id}
      done`);
    await reviewed.configure();
    await this.delete(source);
  }

  async deleteHsms(id: string): Promise<void> {
    const { account } = this.reviewed;
    const { Hsms } = await account.cluster(id);
    // a degraded HSM goes first, so that the last backup is of a sound one
    const ordered = Hsms.toSorted(
      (a, b) => Number(a.State === 'ACTIVE') - Number(b.State === 'ACTIVE'),
    );
    for (const [at, { HsmId }] of ordered.entries()) {
      await account.deleteHsm(id, { HsmId });
      const count = async () => (await account.cluster(id)).Hsms.length;
      await expect.poll(count, { timeout: 60_000 }).toBe(Hsms.length - at - 1);
    }
  }

  async delete(id: string): Promise<void> {
    await this.deleteHsms(id);
    await this.reviewed.account.client.send(new sdk.DeleteClusterCommand({ ClusterId: id }));
  }

  /** Runs a command that changes users, with the approvals that it needs. */
  async runAsAdmin(command: string): Promise<void> {
    const { summary } = await this.reviewed.review();
    const needed = Number(/user (\d+)/.exec(summary.quorums)[1]);
    const sign = (name: string) =>
      `keyspan user sign-token last.json --key ${name}.key --username ${name} --role admin`;
    const approved = [
      'cloudhsm-cli interactive',
      `${CLI_PROMPT}login --username admin --role admin`,
      `${CLI_PROMPT}quorum token-sign generate --service user --token last.json`,
      ...summary.approvers.split(', ').slice(0, needed).map(sign),
      `${CLI_PROMPT}${command} --approval last.json`,
      `${CLI_PROMPT}quit`,
    ];
    const commands = needed > 1 ? approved : [`${AS_ADMIN} ${command}`];
    await this.reviewed.shell(toScript([{ text: '', commands, irreversible: false }]));
  }

  /** The command with which people create in a new cluster the user that its backup lacks. */
  formatCatchUp(): string {
    const onNew = '--cluster-id "$NEW_CLUSTER"';
    return `cloudhsm-cli user list ${onNew} | grep '"erin"' ||
      ${AS_ADMIN} user create --username erin --role crypto-user --password ${PASSWORD} ${onNew}`;
  }

  async expectSameKeys(): Promise<void> {
    for (const { key, owner, pem } of this.#keys) {
      const output = await this.reviewed.shell(`${asUser(owner)} crypto sign ecdsa \
        --key-filter key-reference=${key} --hash-function sha256 --data b3Jk`);
      const { signature } = JSON.parse(output).data;
      const publicKey = { key: pem, dsaEncoding: 'ieee-p1363' };
      const bytes = Buffer.from(signature, 'base64');
      expect(verify('sha256', Buffer.from('ord'), publicKey, bytes)).toBe(true);
    }
    await this.expectSameKmsKeys();
  }

  async backsConnectedStore(): Promise<boolean> {
    const { CustomKeyStores } = await this.reviewed.kms('DescribeCustomKeyStores', {});
    return CustomKeyStores.some(
      (store) =>
        store.CloudHsmClusterId === this.reviewed.id && store.ConnectionState === 'CONNECTED',
    );
  }

  async expectSameKmsKeys(): Promise<void> {
    for (const CiphertextBlob of this.#ciphertexts) {
      const decrypted = await this.reviewed.kms('Decrypt', { CiphertextBlob });
      expect(decrypted).toMatchObject({ Plaintext: 'b3Jk' });
    }
  }
}
