import { randomUUID } from 'node:crypto';
import { request, type AccountOperation, type AccountScene } from '../account-scene.js';
import type { Answer } from '../endpoints.js';
import { capture, valueOrCode, type Table } from '../operations.js';
import { RESTORE } from '../saved-states.js';

const PINS = ['first-pin', 'new-pin-0', 'new-pin-1'];
const TOKEN = { label: 'ours', soPin: 'officer-pin', pin: PINS[0] };

/** Lists the tokens, each with the PINs that open it. */
async function describeTokens({ endpoints }: AccountScene): Promise<object[]> {
  const described = [];
  for (const { label, serial } of (await endpoints.operate('TokenList')).tokens) {
    const errors = [];
    for (const pin of PINS) {
      errors.push((await capture(endpoints.operate('TokenShow', { serial, pin }))).error);
    }
    described.push({ label, errors });
  }
  return described;
}

const CREATE_TOKEN = request('operator', 'TokenCreate', TOKEN);
const SEED_TOKEN = request('operator', 'TokenSeed', { tokens: [TOKEN] });

const NEW_TOKEN: Table<AccountScene> = {
  name: 'a free token label',
  observe: describeTokens,
  operations: [CREATE_TOKEN, SEED_TOKEN],
  regressions: [[CREATE_TOKEN, SEED_TOKEN, 'answer to store commit ledger #1']],
};

const DELETE_TOKEN = request('operator', 'TokenDelete', ({ serial }) => ({ serial }));
const CHANGE_PIN = request('operator', 'TokenChangePin', ({ serial }, place) => ({
  serial,
  role: 'user',
  pin: PINS[0],
  newPin: PINS[place + 1],
}));

const ONE_TOKEN: Table<AccountScene> = {
  name: 'a token',
  async prepare({ endpoints, ids }) {
    ids.serial = (await endpoints.operate('TokenCreate', TOKEN)).serial;
  },
  observe: describeTokens,
  operations: [DELETE_TOKEN, CHANGE_PIN],
  regressions: [
    [DELETE_TOKEN, DELETE_TOKEN, 'call of store commit ledger #1'],
    [DELETE_TOKEN, CHANGE_PIN, 'call of store commit ledger #1'],
    [CHANGE_PIN, DELETE_TOKEN, 'answer to HSM partition-attach #1'],
  ],
};

const PATH = { path: '/ours/kms/xks/v1' };
const XKS_POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
});

const TENANT: Table<AccountScene> = {
  name: 'a tenant of the XKS proxy',
  async prepare({ endpoints, ids }) {
    const created = await endpoints.operate('XksCredentialCreate', PATH);
    ids.accessKeyId = created.XksProxyAuthenticationCredential.AccessKeyId;
  },
  async observe({ endpoints }) {
    const { tenants } = await endpoints.operate('XksCredentialList');
    return tenants.map(({ policy, credentials }: Answer) => [policy, credentials.length]);
  },
  operations: [
    request('operator', 'XksCredentialCreate', PATH),
    request('operator', 'XksCredentialDelete', ({ accessKeyId }) => ({ accessKeyId })),
    request('operator', 'XksPolicySet', { ...PATH, policy: XKS_POLICY }),
  ],
};

const SNAPSHOT = { id: 'second' };
const DELETE_SECOND = request('operator', 'SnapshotDelete', SNAPSHOT, {
  actions: ['operator:SnapshotDelete', 'clean-up:aws/s3/files'],
});
const RESTORE_SECOND = request('operator', 'SnapshotRestore', SNAPSHOT);

const SECOND_SNAPSHOT: Table<AccountScene> = {
  name: 'a snapshot with the last copy of an object',
  async prepare({ endpoints }) {
    await capture(endpoints.operate('SnapshotDelete', SNAPSHOT));
    await endpoints.s3('PUT /old/report', 'text');
    await endpoints.operate('SnapshotTake', { name: SNAPSHOT.id });
    await endpoints.s3('DELETE /old/report');
  },
  observe: ({ endpoints }) => valueOrCode(endpoints.s3('GET /old/report')),
  operations: [DELETE_SECOND, RESTORE_SECOND],
  regressions: [[RESTORE_SECOND, DELETE_SECOND, 'call of store get user-table #1']],
};

const CLOCK: Table<AccountScene> = {
  name: 'the clock',
  prepare: ({ endpoints }) => endpoints.operate('ClockAdvance', { byMs: 1_000 }),
  observe: async ({ endpoints }) => (await endpoints.operate('ClockShow')).offsetMs,
  operations: [
    request('operator', 'ClockAdvance', { byMs: 2_000 }),
    request('operator', 'ClockReset', { force: true }),
  ],
  against: [RESTORE],
};

const issue = (action: string): AccountOperation =>
  request('operator', action, ({ principal }) => ({ principal }));

const CERTIFICATES: Table<AccountScene> = {
  name: "a principal's certificates",
  async prepare({ endpoints, ids }) {
    // no restore undoes a revocation
    const principal = `arn:aws:iam::${endpoints.account}:user/${randomUUID()}`;
    const { serial } = await endpoints.operate('IssueCertificate', { principal });
    Object.assign(ids, { principal, serial });
  },
  async observe({ endpoints, ids }) {
    const { certificates } = await endpoints.operate('CertificateList');
    const own = certificates.filter(({ principal }: Answer) => principal === ids.principal);
    return own.map(({ state }: Answer) => state).sort();
  },
  operations: [request('operator', 'PrincipalRevoke', ({ principal }) => ({ principal }))],
  against: [
    issue('IssueCertificate'),
    issue('IssueHomeCertificate'),
    request('operator', 'CertificateRevoke', ({ serial }) => ({ certificate: serial })),
  ],
};

export const OPERATOR_TABLES = [CERTIFICATES, NEW_TOKEN, ONE_TOKEN, TENANT, SECOND_SNAPSHOT, CLOCK];
