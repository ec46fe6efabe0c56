import { expect, test } from 'vitest';
import { CallRecords, refusalRecord, type ApiCallEvent } from '../../src/audit/api-call.js';
import { LIMITS } from '../../src/core/limits.js';
import { getDeclaration } from '../../src/aws/kms/action-table.js';

const ACCOUNT = '111122223333';
const KEY = `arn:aws:kms:us-west-2:${ACCOUNT}:key/1234abcd-12ab-34cd-56ef-1234567890ab`;
const OTHER = `arn:aws:kms:us-west-2:444455556666:key/0987dcba-09fe-87dc-65ba-ab0987654321`;
const ALIAS = `arn:aws:kms:us-west-2:${ACCOUNT}:alias/ExampleAlias`;

const ALICE = {
  arn: `arn:aws:iam::${ACCOUNT}:user/Alice`,
  type: 'User',
  account: ACCOUNT,
  names: [],
} as const;

const DECRYPT: ApiCallEvent = {
  requestId: '12345126-30d5-4b28-98b9-9153da559963',
  service: 'kms',
  door: 'aws',
  caller: {
    principal: ALICE,
    region: 'us-west-2',
    origin: { sourceIp: '192.0.2.0', userAgent: 'AWS Internal' },
    credentials: { accessKeyId: 'EXAMPLE_KEY_ID' },
  },
  principalId: 'EX_PRINCIPAL_ID',
  action: 'Decrypt',
  rules: getDeclaration('Decrypt'),
  isReadOnly: true,
  params: {
    CiphertextBlob: Buffer.from('ciphertext'),
    EncryptionContext: new Map([['Project', 'Alpha']]),
  },
  answer: { KeyId: KEY, Plaintext: Buffer.from('plaintext'), KeyMaterialId: '0'.repeat(64) },
  resource: KEY,
  key: KEY,
  hsm: 'hsm-a',
  entry: 'hsm-b',
  latencyMs: 0.43217,
};

const WHEN = { time: '2020-07-27T22:58:24Z', eventId: 'abcde202-ba1a-467c-b4ba-f729d45ae521' };

function buildRecord(event: ApiCallEvent, records = new CallRecords()): Record<string, unknown> {
  const line = records.format(event, WHEN);
  return JSON.parse(`${line}}`) as Record<string, unknown>;
}

test('records match the example in the AWS documentation', () => {
  // The Decrypt example in "Logging AWS KMS API calls with AWS CloudTrail". Keyspan adds the other
  // fields of additionalEventData.
  expect(buildRecord(DECRYPT)).toEqual({
    eventVersion: '1.11',
    userIdentity: {
      type: 'IAMUser',
      principalId: 'EX_PRINCIPAL_ID',
      arn: `arn:aws:iam::${ACCOUNT}:user/Alice`,
      accountId: ACCOUNT,
      accessKeyId: 'EXAMPLE_KEY_ID',
      userName: 'Alice',
    },
    eventTime: '2020-07-27T22:58:24Z',
    eventSource: 'kms.amazonaws.com',
    eventName: 'Decrypt',
    awsRegion: 'us-west-2',
    sourceIPAddress: '192.0.2.0',
    userAgent: 'AWS Internal',
    requestParameters: {
      encryptionAlgorithm: 'SYMMETRIC_DEFAULT',
      encryptionContext: { Project: 'Alpha' },
    },
    responseElements: null,
    additionalEventData: {
      keyMaterialId: '0'.repeat(64),
      door: 'aws',
      hsm: 'hsm-a',
      entry: 'hsm-b',
      latencyMs: 0.432,
    },
    requestID: '12345126-30d5-4b28-98b9-9153da559963',
    eventID: WHEN.eventId,
    readOnly: true,
    resources: [{ accountId: ACCOUNT, type: 'AWS::KMS::Key', ARN: KEY }],
    eventType: 'AwsApiCall',
    managementEvent: true,
    recipientAccountId: ACCOUNT,
    eventCategory: 'Management',
  });
});

test('an error has a code and a message, but no response', () => {
  const code = 'AccessDeniedException';
  const message = `User: ${ALICE.arn} is not authorized to perform: kms:Decrypt`;
  const record = buildRecord({ ...DECRYPT, code, message, answer: undefined, hsm: undefined });
  const errorCode = 'AccessDenied';
  expect(record).toMatchObject({ errorCode, errorMessage: message, responseElements: null });
  const silent = buildRecord({ ...DECRYPT, code: 'InvalidCiphertextException', message: '' });
  expect(silent).not.toHaveProperty('errorMessage');
});

test('the record of a mutating call includes its response and the key', () => {
  const alias: ApiCallEvent = {
    ...DECRYPT,
    action: 'CreateAlias',
    isReadOnly: false,
    params: { AliasName: 'alias/ExampleAlias', TargetKeyId: KEY },
    answer: {},
    resource: ALIAS,
    key: KEY,
  };
  // the CreateAlias example on the same page of the AWS documentation
  expect(buildRecord(alias)).toMatchObject({
    requestParameters: { aliasName: 'alias/ExampleAlias', targetKeyId: KEY },
    responseElements: { keyId: KEY },
    readOnly: false,
    resources: [
      { accountId: ACCOUNT, type: 'AWS::KMS::Key', ARN: KEY },
      { accountId: ACCOUNT, type: 'AWS::KMS::Key', ARN: ALIAS },
    ],
  });
  const answer = { GrantId: 'f020', GrantToken: 'marked' };
  const grant = buildRecord({ ...alias, action: 'CreateGrant', answer, resource: KEY });
  expect(grant['responseElements']).toEqual({ keyId: KEY, grantId: 'f020' });
});

test('ReEncrypt lists both keys, the source first', () => {
  const answer = {
    SourceKeyId: KEY,
    KeyId: OTHER,
    SourceKeyMaterialId: '1'.repeat(64),
    DestinationKeyMaterialId: '2'.repeat(64),
  };
  expect(buildRecord({ ...DECRYPT, action: 'ReEncrypt', answer, key: OTHER })).toMatchObject({
    resources: [{ ARN: KEY }, { ARN: OTHER, accountId: '444455556666' }],
    additionalEventData: {
      sourceKeyMaterialId: '1'.repeat(64),
      destinationKeyMaterialId: '2'.repeat(64),
    },
  });
});

test('each kind of identity has its own format', () => {
  const identity = (caller: ApiCallEvent['caller'], principalId?: string): unknown =>
    buildRecord({ ...DECRYPT, caller, principalId })['userIdentity'];
  const root = `arn:aws:iam::${ACCOUNT}:root`;
  const region = 'us-west-2';
  const account = ACCOUNT;
  expect(
    identity({ principal: { arn: root, type: 'Account', account, names: [root] }, region }),
  ).toEqual({ type: 'Root', principalId: ACCOUNT, arn: root, accountId: ACCOUNT });
  const arn = `arn:aws:sts::${ACCOUNT}:assumed-role/Admin/me`;
  const role = `arn:aws:iam::${ACCOUNT}:role/Admin`;
  const principal = { arn, type: 'AssumedRole', account, names: [arn, role] } as const;
  const credentials = { issuedAtMs: Date.UTC(2030, 0, 2, 3, 4, 5), sourceIdentity: 'me' };
  const origin = { viaService: 's3.us-west-2.amazonaws.com' };
  expect(identity({ principal, region, credentials, origin }, 'AROAEXAMPLE:me')).toEqual({
    type: 'AssumedRole',
    principalId: 'AROAEXAMPLE:me',
    arn,
    accountId: ACCOUNT,
    sessionContext: {
      sessionIssuer: {
        type: 'Role',
        principalId: 'AROAEXAMPLE',
        arn: role,
        accountId: ACCOUNT,
        userName: 'Admin',
      },
      attributes: { creationDate: '2030-01-02T03:04:05Z', mfaAuthenticated: 'false' },
      sourceIdentity: 'me',
    },
    invokedBy: 's3.amazonaws.com',
  });
  const via = { ...DECRYPT.caller, origin: { ...DECRYPT.caller.origin, ...origin } };
  expect(buildRecord({ ...DECRYPT, caller: via })).toMatchObject({
    sourceIPAddress: 's3.amazonaws.com',
    userAgent: 's3.amazonaws.com',
  });
});

test('a record that would be too long omits the parameters', () => {
  const params = { KeyId: 'k', Policy: '"'.repeat(LIMITS.audit_line_max_bytes) };
  const record = buildRecord({ ...DECRYPT, action: 'PutKeyPolicy', params });
  expect(record['requestParameters']).toMatchObject({ omitted: true });
  expect(JSON.stringify(record).length).toBeLessThan(LIMITS.audit_line_max_bytes);
  const userAgent = 'x'.repeat(9_000);
  const caller = { ...DECRYPT.caller, origin: { userAgent } };
  expect(buildRecord({ ...DECRYPT, caller })['userAgent']).toHaveLength(1_024);
});

test('a record does not depend on the previous call', () => {
  const { caller } = DECRYPT;
  const different: ApiCallEvent[] = [
    { ...DECRYPT, hsm: 'hsm-c' },
    { ...DECRYPT, entry: undefined },
    { ...DECRYPT, principalId: 'ANOTHER' },
    { ...DECRYPT, door: 'websocket' },
    { ...DECRYPT, service: 'cloudhsm' },
    { ...DECRYPT, code: 'DisabledException' },
    { ...DECRYPT, caller: { ...caller, principal: { ...ALICE, arn: `${ALICE.arn}2` } } },
    { ...DECRYPT, caller: { ...caller, region: 'us-east-1' } },
    { ...DECRYPT, caller: { ...caller, credentials: { accessKeyId: 'ANOTHER' } } },
    { ...DECRYPT, caller: { ...caller, origin: { ...caller.origin, sourceIp: '192.0.2.1' } } },
    { ...DECRYPT, caller: { ...caller, origin: { ...caller.origin, viaService: 's3' } } },
  ];
  const records = new CallRecords();
  for (const event of different.flatMap((one) => [DECRYPT, one])) {
    expect(buildRecord(event, records)).toEqual(buildRecord(event));
  }
});

test('the record of an unidentified caller includes the identity that it claimed', () => {
  const line = refusalRecord(
    {
      requestId: 'r',
      service: 'kms',
      action: 'Encrypt',
      region: 'us-west-2',
      accessKeyId: 'AKIA',
      message: 'The security token included in the request is invalid.',
      door: 'aws',
      peer: '192.0.2.0',
      code: 'UnrecognizedClientException',
    },
    '2020-07-27T22:58:24Z',
  );
  expect(JSON.parse(`${line}}`)).toMatchObject({
    userIdentity: { type: 'Unknown', accessKeyId: 'AKIA' },
    eventName: 'Encrypt',
    errorCode: 'UnrecognizedClientException',
    sourceIPAddress: '192.0.2.0',
    requestID: 'r',
  });
});
