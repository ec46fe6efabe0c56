// The kinds of records in the history scenario. Each function creates a record, and returns its
// `initial` value, `read(client)`, and `next(value)` and `write(client, value)` if it can change.
// Where possible a record is read by using a key, because that is served from a machine's cache.
import { randomUUID } from 'node:crypto';
import { ABSENT } from './checker.mjs';

const PRESENT = 'present';
const ROOT = 'arn:aws:iam::123456789012:root';
const Plaintext = Buffer.from(PRESENT).toString('base64');

const toggle = (value) => (value === ABSENT ? PRESENT : ABSENT);
const policy = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (Action, AWS) => ({
  Effect: 'Allow',
  Action,
  Resource: '*',
  ...(AWS && { Principal: { AWS } }),
});
const field = (xml, name) => new RegExp(`<${name}>([^<]+)<`).exec(xml)[1];

const createKey = async (client, params = {}) =>
  (await client.kms('CreateKey', params)).KeyMetadata.KeyId;

/** Creates an IAM user without permissions. */
export async function createUser(client) {
  const UserName = randomUUID();
  const arn = field(await client.iam('CreateUser', { UserName }), 'Arn');
  const xml = await client.iam('CreateAccessKey', { UserName });
  const [accessKeyId, secretAccessKey] = ['AccessKeyId', 'SecretAccessKey'].map((name) =>
    field(xml, name),
  );
  return { UserName, arn, accessKey: { accessKeyId, secretAccessKey } };
}

/** Whether Encrypt succeeds or fails with the error that means that the record is absent. */
const tryEncrypt = (client, KeyId, absent) =>
  client.kms('Encrypt', { KeyId, Plaintext }).then(
    () => PRESENT,
    (error) => (error.code === absent ? ABSENT : Promise.reject(error)),
  );

const permission = (KeyId, { accessKey }, write) => ({
  initial: ABSENT,
  next: toggle,
  write,
  read: (client) => tryEncrypt(client.as(accessKey), KeyId, 'AccessDeniedException'),
});

export const RECORDS = {
  async key(creator) {
    const KeyId = await createKey(creator);
    const { CiphertextBlob } = await creator.kms('Encrypt', { KeyId, Plaintext });
    const read = async (client) =>
      atob((await client.kms('Decrypt', { CiphertextBlob })).Plaintext);
    return { initial: PRESENT, read };
  },

  async description(creator) {
    const KeyId = await createKey(creator, { Description: '0' });
    return {
      initial: '0',
      next: (value) => String(Number(value) + 1),
      write: (client, Description) => client.kms('UpdateKeyDescription', { KeyId, Description }),
      read: async (client) => (await client.kms('DescribeKey', { KeyId })).KeyMetadata.Description,
    };
  },

  async state(creator) {
    const KeyId = await createKey(creator);
    return {
      initial: PRESENT,
      next: toggle,
      write: (client, value) =>
        client.kms(value === ABSENT ? 'DisableKey' : 'EnableKey', { KeyId }),
      read: (client) => tryEncrypt(client, KeyId, 'DisabledException'),
    };
  },

  async alias(creator) {
    const [TargetKeyId, AliasName] = [await createKey(creator), `alias/${randomUUID()}`];
    return {
      initial: ABSENT,
      next: toggle,
      write: (client, value) =>
        value === ABSENT
          ? client.kms('DeleteAlias', { AliasName })
          : client.kms('CreateAlias', { AliasName, TargetKeyId }),
      read: (client) => tryEncrypt(client, AliasName, 'NotFoundException'),
    };
  },

  async keyPolicy(creator, user) {
    const KeyId = await createKey(creator);
    return permission(KeyId, user, (client, value) => {
      const users = value === ABSENT ? [] : [allow('kms:Encrypt', user.arn)];
      const Policy = policy(allow('kms:*', ROOT), ...users);
      return client.kms('PutKeyPolicy', { KeyId, PolicyName: 'default', Policy });
    });
  },

  async grant(creator, user) {
    const KeyId = await createKey(creator);
    const terms = { KeyId, GranteePrincipal: user.arn, Operations: ['Encrypt'] };
    let GrantId;
    return permission(KeyId, user, async (client, value) => {
      if (value === ABSENT) await client.kms('RevokeGrant', { KeyId, GrantId });
      else ({ GrantId } = await client.kms('CreateGrant', terms));
    });
  },

  async userPolicy(creator) {
    const [KeyId, user] = [await createKey(creator), await createUser(creator)];
    const name = { UserName: user.UserName, PolicyName: 'encrypt' };
    const PolicyDocument = policy(allow('kms:Encrypt'));
    return permission(KeyId, user, (client, value) =>
      value === ABSENT
        ? client.iam('DeleteUserPolicy', name)
        : client.iam('PutUserPolicy', { ...name, PolicyDocument }),
    );
  },
};
