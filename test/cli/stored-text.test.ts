import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { computeFrame, frameText } from '../../src/cli/installation/top-frame.js';
import { cloudhsmCli, keyspan, type Outcome } from '../support/daemon/command.js';
import { useFakeInstallation } from '../support/daemon/fake-installation.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

/**
 * Hostile text that a user could store. If printed unescaped, it clears the screen, reverses a line
 * and forges another.
 */
const HOSTILE_TEXT =
  'x\u001b[2J\u009b31m\u0085\u202eabc\r\nALLOWED: forged\u2028ALLOWED: too\nALLOWED\u0007';
const CONTROL_CHARACTERS = /(?![\n\t])\p{Cc}|[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/u;
const HSM = 'hsm-aaaaaaaaaaa';

const explanation = {
  allowed: false,
  reason: HOSTILE_TEXT,
  policies: [
    {
      type: 'resource-based policy',
      statements: [
        {
          number: 1,
          sid: HOSTILE_TEXT,
          effect: 'Allow',
          applies: false,
          delegates: false,
          parts: [
            { part: HOSTILE_TEXT, matched: false, wanted: [HOSTILE_TEXT], given: [HOSTILE_TEXT] },
          ],
        },
      ],
    },
  ],
};
const user = { username: HOSTILE_TEXT, password: HOSTILE_TEXT };
const backup = {
  id: HOSTILE_TEXT,
  cluster: HOSTILE_TEXT,
  region: HOSTILE_TEXT,
  state: 'READY',
  created: HOSTILE_TEXT,
};
const hsm = { id: HSM, az: HOSTILE_TEXT, state: 'ACTIVE', eniIp: HOSTILE_TEXT, pid: 7, keys: 1 };
const counts = { held: 1, missing: 0, damaged: 0, superseded: 0, ahead: 0, conflicting: 0 };
const key = { 'key-reference': '0x01', attributes: { label: HOSTILE_TEXT } };
const clock = { simulated: HOSTILE_TEXT, real: HOSTILE_TEXT, offsetMs: 1_000 };
const credential = { accessKeyId: HOSTILE_TEXT, created: HOSTILE_TEXT };
const tenant = { path: HOSTILE_TEXT, user: HOSTILE_TEXT, credentials: [credential] };
const change = { ...hsm, id: HOSTILE_TEXT };

const texts = (names: string): object =>
  Object.fromEntries(names.split(' ').map((name) => [name, HOSTILE_TEXT]));
const kmsKey = {
  ...texts('id arn state spec usage origin description created keyStore'),
  aliases: [HOSTILE_TEXT],
  algorithms: [HOSTILE_TEXT],
  policy: JSON.stringify({ Id: HOSTILE_TEXT }),
  tags: { [HOSTILE_TEXT]: HOSTILE_TEXT },
  materials: [{ ...texts('id created'), hsms: [HOSTILE_TEXT] }],
  grants: [{ ...texts('id name grantee'), operations: [HOSTILE_TEXT] }],
};

const token = { ...texts('label hsm'), serial: '01', slot: 1, objects: 1 };

/** The responses of the fake daemon. */
const ANSWERS: Readonly<Record<string, object>> = {
  AuditHead: { sequence: 0, hash: '' },
  BackupCreate: backup,
  BackupExport: backup,
  BackupImport: backup,
  BackupList: { backups: [backup] },
  ClockAdvance: clock,
  ClockReset: clock,
  ClockShow: clock,
  ClusterCertificates: {
    certificates: [
      { ...texts('subject notAfter'), role: 'ca', validity: 'expired', strictProblems: [] },
    ],
  },
  ClusterCheck: {
    clean: false,
    hsms: [
      { ...hsm, ...counts, answered: true, unknown: 1, toDiscard: 0, unknownKeys: [HOSTILE_TEXT] },
    ],
  },
  ClusterDiscardUnknown: { discarded: [{ hsm: HSM, key: HOSTILE_TEXT }], unasked: [HOSTILE_TEXT] },
  Credentials: { admin: user, cryptoUser: user, rootAccessKey: { accessKeyId: HOSTILE_TEXT } },
  FaultAdd: { id: 1 },
  FaultClear: {},
  FaultList: {
    faults: [
      { id: 1, hsm: HSM, operation: HOSTILE_TEXT, when: 'after', nth: 1, times: 1, seen: 0 },
    ].map((one) => ({ ...one, action: { do: 'error', ckr: HOSTILE_TEXT } })),
  },
  IssueCertificate: { certificate: 'PEM', privateKey: 'PEM', serverCa: 'PEM' },
  KeyFind: { keys: [key], total: 1, more: false },
  KeyList: { keys: [kmsKey], total: 1 },
  KeyShow: kmsKey,
  PolicyExplain: explanation,
  PolicyExplainUse: {
    ...texts('answer key keyProblem failure outage'),
    calls: [texts('principal action evidence result reason neededIf')],
    fixes: [{ statements: [texts('where statement')], grant: texts('KeyId'), remarks: [] }],
    remarks: [HOSTILE_TEXT],
  },
  Seed: { made: 1, present: 0 },
  SnapshotDelete: { id: HOSTILE_TEXT },
  SnapshotList: { snapshots: [{ id: HOSTILE_TEXT, created: HOSTILE_TEXT }] },
  SnapshotRestore: { id: HOSTILE_TEXT, created: HOSTILE_TEXT },
  SnapshotTake: { id: HOSTILE_TEXT, created: HOSTILE_TEXT },
  StoreAdopt: {},
  MachineInvite: texts('invitation expires'),
  MachineRemove: texts('name'),
  UserCreate: { username: HOSTILE_TEXT, role: 'admin', 'missed-by': [HOSTILE_TEXT] },
  UserList: {
    users: [
      {
        ...texts('username cluster-coverage'),
        role: 'admin',
        locked: 'false',
        mfa: [],
        quorum: [],
      },
    ],
  },
  UserLogin: { session: 'token', username: 'cu1', role: 'crypto-user' },
  TokenDelete: token,
  TokenList: { tokens: [token] },
  TokenShow: { token, objects: [texts('class type size label id')], total: 1 },
  XksCredentialDelete: { accessKeyId: HOSTILE_TEXT },
  XksCredentialList: { tenants: [tenant] },
  XksPolicySet: { path: HOSTILE_TEXT },
};

let refuses = false;
const installation = useFakeInstallation((action) => {
  if (refuses) return { error: { code: 'KeyspanRefused', message: HOSTILE_TEXT } };
  return ANSWERS[action] ?? (action.startsWith('Hsm') ? change : {});
});
beforeAll(() => {
  const status = installation.status();
  const cluster = {
    ...status.cluster,
    hsms: status.cluster.hsms.map((one) => ({ ...one, az: HOSTILE_TEXT })),
  };
  const keyStores = [{ ...texts('name account region state error proxy'), id: 'cks-1' }] as never;
  installation.status = () => ({ ...status, clusters: [cluster], cluster, keyStores });
  const { audit, daemonLog } = installation.home;
  mkdirSync(audit);
  writeFileSync(installation.path('passphrase'), 'long enough');
  const time = '2026-01-01T00:00:00.000Z';
  const line = {
    time,
    level: 30,
    name: HOSTILE_TEXT,
    msg: HOSTILE_TEXT,
    [HOSTILE_TEXT]: HOSTILE_TEXT,
  };
  appendFileSync(daemonLog, `${JSON.stringify(line)}\nno JSON \u009b31m \u001b[2J\n`);
  const call = {
    eventVersion: '1.11',
    eventTime: time,
    eventName: HOSTILE_TEXT,
    errorCode: HOSTILE_TEXT,
  };
  const of = {
    userIdentity: { arn: `a:b:c:d:${HOSTILE_TEXT}` },
    resources: [{ ARN: `::::: ${HOSTILE_TEXT}` }],
  };
  const fix = { where: HOSTILE_TEXT, statement: { Resource: HOSTILE_TEXT } };
  const denial = { reason: HOSTILE_TEXT, fixes: [fix] };
  const lines = [
    { ...call, ...of },
    { ...call, ...of, errorCode: 'AccessDenied', additionalEventData: { denial } },
    { ...call, ...of, errorCode: 'AccessDenied', errorMessage: HOSTILE_TEXT },
    { time, event: HOSTILE_TEXT, [HOSTILE_TEXT]: HOSTILE_TEXT },
  ];
  writeFileSync(
    join(audit, 'audit.jsonl'),
    lines.map((one) => `${JSON.stringify(one)}\n`).join(''),
  );
  const entry = { version: 1, usecs: 1, sequence: 0, reboot: 0, commandType: 'CN_MGMT_CMD' };
  const login = { opcode: 'CN_LOGIN', session: 0, response: '0:x', logType: 'MINIMAL_LOG_ENTRY' };
  writeFileSync(
    join(audit, `${HSM}.jsonl`),
    `${JSON.stringify({ ...entry, ...login, userName: HOSTILE_TEXT.slice(0, 30) })}\n`,
  );
});

/** Commands that print stored text, as a user types them. */
const COMMANDS: readonly string[] = [
  'status',
  'credentials',
  'up --detach',
  'logs',
  'audit tail',
  'audit tail --denied',
  'audit verify',
  'key list',
  'key show app',
  'key disable app',
  'token list',
  'token show 01',
  'token delete 01',
  'key-store list',
  'key-store show cks-1',
  'key-store disconnect cks-1',
  'key-store delete cks-1',
  'user list',
  'user create bob --password-file FOLDER/passphrase --admin-password-file FOLDER/passphrase',
  'cluster list',
  'cluster show',
  `hsm audit ${HSM}`,
  'hsm list',
  'hsm add',
  ...'start stop kill crash pause resume replace wipe remove'
    .split(' ')
    .map((verb) => `hsm ${verb} ${HSM}`),
  'cluster check',
  'cluster discard-unknown --all',
  'store adopt',
  'invite',
  'machine remove b',
  'backup list',
  'backup create',
  'backup export backup-x -o FOLDER/x --passphrase-file FOLDER/passphrase',
  'backup import FOLDER/x --passphrase-file FOLDER/passphrase',
  'clock show',
  'clock advance 1d',
  'clock reset',
  'snapshot take',
  'snapshot list',
  'snapshot restore snapshot-1',
  'snapshot delete snapshot-1',
  'fault add --hsm next --crash',
  'fault list',
  'fault clear',
  'policy explain --principal p --action kms:Decrypt',
  'policy explain --use sqs.send',
  'cert issue --principal p',
  'xks credential list',
  'xks credential delete AKIA',
  'xks policy',
];
/** Commands whose output is read by a program, or that print no stored text. */
const OTHERS = [
  ...'attest down env aws ceremony cloudhsm-cli pkcs11 doctor top help'.split(' '),
  ...'cloudhsm-client softhsm restart check report drill permissions kit'.split(' '),
  ...'call encrypt decrypt sign verify run completion man console load version'.split(' '),
];

const toArguments = (command: string): string[] =>
  command.split(' ').map((word) => word.replace('FOLDER', installation.path('')));
const run = (...words: readonly string[]): Promise<Outcome> =>
  quickKeyspan(words, { home: installation.home.root });

const getNoun = (command: string): string => command.split(' ')[0];
const isFirstOfNoun = (command: string): boolean =>
  command === COMMANDS.find((other) => getNoun(other) === getNoun(command));

function expectHarmless(shown: string): void {
  expect(shown).not.toMatch(CONTROL_CHARACTERS);
  expect(shown).not.toMatch(/^ALLOWED/m);
}

/** Returns all strings in a JSON value, including field names. */
function collectStrings(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, member]) => [name, ...collectStrings(member)]);
}

describe('stored text cannot control the terminal', () => {
  test.each(COMMANDS)('%s', async (command) => {
    // a child process costs ten times as much, but also shows that the command exits
    const start = isFirstOfNoun(command) ? keyspan : quickKeyspan;
    const { stdout, stderr } = await start(toArguments(command), { home: installation.home.root });
    expect(stdout.length).toBeGreaterThan(0);
    expectHarmless(stdout.toString() + stderr);
  });

  test.each(['status', 'backup list', 'policy explain --principal p --action kms:Decrypt'])(
    'and is unchanged in JSON: %s',
    async (command) => {
      const { stdout } = await run(...toArguments(command), '--json');
      expectHarmless(stdout.toString());
      expect(collectStrings(JSON.parse(stdout.toString()))).toContain(HOSTILE_TEXT);
    },
  );

  test.each(['logs', 'audit tail'])('and is unchanged in JSON lines: %s', async (command) => {
    const lines = (await run(...toArguments(command), '--json')).stdout.toString().split('\n');
    expectHarmless(lines.join('\n'));
    expect(collectStrings(JSON.parse(lines[0] ?? ''))).toContain(HOSTILE_TEXT);
  });

  test.each(['user list', 'key list --verbose'])('in cloudhsm-cli: %s', async (command) => {
    const env = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'cu1:password' };
    const options = { home: installation.home.root, env };
    const { stdout } = await cloudhsmCli(command.split(' '), options);
    expectHarmless(stdout.toString());
    expect(collectStrings(JSON.parse(stdout.toString()))).toContain(HOSTILE_TEXT);
  });

  test('in top', () => {
    const status = { ...installation.status(), region: HOSTILE_TEXT };
    const of = { door: 'aws', action: HOSTILE_TEXT, code: 'ok' };
    const samples = [{ name: 'keyspan_requests_total', labels: of, value: 1 }];
    const before = { at: 0, status, samples: [] };
    expectHarmless(frameText(computeFrame(before, { at: 1, status, samples })));
  });

  test('in errors, including usage errors', async () => {
    refuses = true;
    const refused = await run('backup', 'list');
    refuses = false;
    expectHarmless(refused.stderr);
    expect(collectStrings(JSON.parse(refused.stderr))).toContain(HOSTILE_TEXT);
    const wrong = await run('status', `--${HOSTILE_TEXT.replaceAll('\n', '')}`);
    expect(wrong.code).toBe(252);
    expectHarmless(wrong.stderr);
  });

  test('these tests cover every command', async () => {
    const help = (await run('--help', '--all')).stdout.toString();
    const [, list = ''] = help.split('\nStarting and watching:');
    const verbs = [...list.matchAll(/^ {2}([a-z][\w-]*)(?:[ |]|$)/gm)].map(([, verb]) => verb);
    expect(verbs.length).toBeGreaterThan(20);
    const known = [...COMMANDS.map(getNoun), ...OTHERS];
    expect(verbs.filter((verb) => !known.includes(verb))).toEqual([]);
  });
});
