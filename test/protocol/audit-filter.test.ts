// The filter of the console's page and of `audit tail`, on records as 0.16.0 wrote them.
import { expect, test } from 'vitest';
import { matchLines, selectAliasTargets } from '../../src/protocol/audit-filter.js';

const arn = (resource: string, region = 'eu-west-1'): string =>
  `arn:aws:kms:${region}:111122223333:${resource}`;
const PAY_ID = 'aaaa1111-6c0e-4a7d-9b35-e81f02c4d6a0';
const PAY = arn(`key/${PAY_ID}`);
const PAY_EU = arn('key/bbbb2222-6c0e-4a7d-9b35-e81f02c4d6a0');
const ABROAD = arn('key/cccc3333-6c0e-4a7d-9b35-e81f02c4d6a0', 'us-east-1');
const KEYS = [
  { arn: PAY, aliases: ['alias/pay'] },
  { arn: PAY_EU, aliases: ['alias/pay-eu'] },
  { arn: ABROAD, aliases: ['alias/pay'] },
];

const call = (user: string, arns: string[], requestParameters: object | null = null) => ({
  userIdentity: { arn: `arn:aws:iam::111122223333:user/${user}` },
  requestParameters,
  resources: arns.map((ARN) => ({ ARN })),
});

const RECORDS = {
  byId: call('alice', [PAY], { keyId: PAY_ID }),
  byAlias: call('alice2', [PAY], { keyId: 'alias/pay' }),
  other: call('bob', [PAY_EU], { keyId: 'alias/pay-eu' }),
  abroad: call('bob', [ABROAD]),
  reEncrypt: { ...call('bob', [PAY_EU], { destinationKeyId: PAY_ID }), errorCode: 'AccessDenied' },
  inContext: call('bob', [], { encryptionContext: { alice: PAY } }),
  external: { key: 'pay' },
  object: call('bob', ['arn:aws:s3:::files/"a"']),
  longerObject: call('bob', ['arn:aws:s3:::files/"a"b']),
};

test.each<[{ key?: string; caller?: string; deniedOnly?: boolean }, string]>([
  [{ key: arn('alias/pay') }, 'byId byAlias'],
  [{ key: 'alias/pay' }, 'byId byAlias abroad'],
  [{ key: 'pay' }, 'byId byAlias abroad external'],
  [{ key: 'pay-e' }, 'other'],
  [{ key: arn('key', 'us-east-1') }, 'abroad'],
  [{ key: PAY }, 'byId byAlias'],
  [{ key: PAY_ID }, 'byId byAlias reEncrypt'],
  [{ key: 'aaaa' }, 'byId byAlias reEncrypt'],
  [{ key: 'aaaa', deniedOnly: true }, 'reEncrypt'],
  [{ key: 'arn:aws:s3:::files/"a"' }, 'object'],
  [{ caller: 'alice' }, 'byId'],
  [{ caller: 'user/alice' }, 'byId'],
  [{ caller: 'ali' }, ''],
])('%j finds "%s"', (filter, expected) => {
  const aliasTargets = filter.key === undefined ? [] : selectAliasTargets(filter.key, KEYS);
  const isWanted = matchLines({ ...filter, aliasTargets });
  const found = Object.entries(RECORDS).filter(([, record]) => isWanted(JSON.stringify(record)));
  expect(found.map(([name]) => name).join(' ')).toBe(expected);
});
