// How the review reads saved outputs, and the states that Keyspan's own clusters cannot be in.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { REVIEW_RULES } from '../../../src/verdicts/review/review.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { REPAIR_ORDER } from '../../../src/verdicts/review/findings.js';
import {
  admin,
  BACKUP,
  cli,
  CLUSTER,
  hsms,
  ID,
  NOW,
  review,
  SOUND,
  withCluster,
} from '../../support/review/saved-outputs.js';

const listFound = ({ findings }: Review): string[] => findings.map(({ rule }) => rule);
const getResult = ({ rules }: Review, id: string) => rules.find((one) => one.id === id)?.result;

test('a missing input is not checked, and only the four main ones are required', async () => {
  const whole = await review({});
  expect(whole).toMatchObject({ passed: true, findings: [], missing: [] });
  for (const id of ['open-group', 'mtls-off', 'key-exportable', 'no-remote-backup'])
    expect(getResult(whole, id), id).toBe('not checked');
  const part = await review({ users: undefined });
  expect(part).toMatchObject({ passed: false, missing: ['user list'] });
  expect(getResult(part, 'too-few-approvers')).toBe('not checked');
  expect((await review({ users: undefined }, { production: false })).passed).toBe(false);
});

test("says what to do if EC2 does not know the cluster's VPC", async () => {
  const { rules } = await review({ groups: { SecurityGroups: [] }, tables: { RouteTables: [] } });
  for (const id of ['open-group', 'public-subnet']) {
    expect(rules.find((rule) => rule.id === id)).toMatchObject({
      result: 'not checked',
      reason: expect.stringContaining('aws ec2 create-subnet'),
    });
  }
});

test.each([
  ['carol', 'passed'],
  ['user_of_another_cluster', 'not checked'],
])('a list of keys that %s owns is %s', async (username, result) => {
  const key = {
    'key-reference': '0x1',
    'key-info': { 'key-owners': [{ username }] },
    attributes: { class: 'secret-key' },
  };
  const keys = cli({ matched_keys: [key] });
  expect(getResult(await review({ keys }), 'trusted-key-decrypts')).toBe(result);
});

test('an empty list of keys passes nothing', async () => {
  const keys = cli({ matched_keys: [], total_key_count: 0 });
  expect(getResult(await review({ keys }), 'trusted-key-decrypts')).toBe('not checked');
});

test('a cluster without HSMs needs only a backup, however old', async () => {
  const idle = { ...withCluster({ Hsms: [] }), users: undefined, values: undefined };
  const old = { Backups: [{ ...BACKUP, CreateTimestamp: '2020-01-01T10:00:00.123000+02:00' }] };
  expect((await review({ ...idle, backups: old })).passed).toBe(true);
  expect(listFound(await review({ backups: old }))).toEqual(['no-recent-backup']);
  expect(listFound(await review({ ...idle, backups: { Backups: [] } }))).toEqual([
    'no-recent-backup',
  ]);
});

test('--strict needs usable files, and without HSMs a copy of the last backup', async () => {
  const idle = { ...withCluster({ Hsms: [] }), users: undefined, values: undefined };
  const copy = { ...BACKUP, BackupId: 'copy', SourceCluster: ID };
  const passes = async (files: object) =>
    (await review({ ...idle, stores: { CustomKeyStores: [] }, ...files }, { strict: true })).passed;
  expect(await passes({ copies: { Backups: [copy] }, stores: undefined })).toBe(false);
  expect(await passes({ copies: { Backups: [copy] } })).toBe(true);
  expect(await passes({ copies: { Backups: [{ ...copy, CreateTimestamp: 1 }] } })).toBe(false);
  expect(await passes({ copies: { Backups: [copy] }, damaged: '{' })).toBe(false);
});

test('it needs exactly one cluster', async () => {
  await expect(review({ clusters: undefined })).rejects.toThrow('No output of describe-clusters');
  await expect(review(withCluster({ State: 'DELETED' }))).rejects.toThrow('No output');
  const two = { clusters: { Clusters: [CLUSTER, { ...CLUSTER, ClusterId: 'cluster-b' }] } };
  await expect(review(two)).rejects.toThrow('--cluster');
  expect((await review(two, { cluster: ID })).cluster).toBe(ID);
  await expect(review({ more: cli({ users: [] }) })).rejects.toThrow('different outputs');
});

test.each([
  ['it has an error of cloudhsm-cli', { error_code: 1, data: 'Invalid password hunter2' }],
  [
    'the error Denied of List',
    'An error occurred (Denied) when calling the List operation: hunter2',
  ],
  ['it is empty', ''],
  ['line 1', '{"users": hunter2'],
  ['as user list', cli({ users: 'hunter2' })],
  ['no output that the review reads', { hunter2: 1 }],
])('a file is named, and not quoted: %s', async (problem, users) => {
  const result = await review({ users, ...withCluster({ PreCoPassword: 'hunter2' }) });
  expect(result.problems).toEqual([expect.stringMatching(`^users was not used: .*${problem}`)]);
  expect(result.passed).toBe(false);
  expect(JSON.stringify(result)).not.toContain('hunter2');
});

describe('pages', () => {
  const key = (reference: string, extractable: boolean) => ({
    'key-reference': reference,
    attributes: { label: reference, class: 'private-key', extractable },
  });
  const page = (one: object, more = {}) =>
    cli({ matched_keys: [one], total_key_count: 2, ...more });
  const first = page(key('0x1', false), { next_token: '1' });

  test('of keys are joined, whether in several files or in one', async () => {
    const second = page(key('0x2', false));
    expect(getResult(await review({ first, second }), 'key-exportable')).toBe('passed');
    const both = `aws-cloudhsm > key list\n${JSON.stringify(first)}\n${JSON.stringify(second)}`;
    expect(getResult(await review({ both }), 'key-exportable')).toBe('passed');
  });

  test('that are missing pass nothing, and hide nothing that the others show', async () => {
    const part = await review({ first, again: first });
    expect(getResult(part, 'key-exportable')).toBe('not checked');
    expect(part.problems).toEqual(['first has only a part of key list --verbose.']);
    expect(listFound(await review({ last: page(key('0x2', true)) }))).toEqual(['key-exportable']);
    const backups = { Backups: [], NextToken: 'more' };
    expect(await review({ backups })).toMatchObject({
      findings: [],
      missing: ['describe-backups'],
    });
  });

  test('without --verbose pass nothing', async () => {
    const keys = cli({ matched_keys: [{ 'key-reference': '0x1', attributes: { label: 'a' } }] });
    expect(getResult(await review({ keys }), 'trusted-key-decrypts')).toBe('not checked');
  });
});

test.each<[string, object]>([
  ['too-few-approvers', { users: cli({ users: [admin('admin'), admin('b', { quorum: [] })] }) }],
  [
    'too-few-approvers',
    {
      users: cli({ users: ['admin', 'b'].map((name) => admin(name, { quorum: undefined })) }),
      values: cli({ user: 3, quorum: 3 }),
    },
  ],
  ['hsm-degraded', withCluster({ State: 'DEGRADED' })],
  ['mtls-off', { anchors: cli({ trust_anchors: [] }) }],
  ['inconsistent', { values: cli({ user: 'inconsistent', quorum: 2 }) }],
  [
    'key-quorum-unreachable',
    {
      keys: cli({
        matched_keys: [
          {
            'key-reference': '0x1',
            'key-info': {
              'key-owners': [{ username: 'carol' }],
              'key-quorum-values': { 'use-key-quorum-value': 2 },
            },
            attributes: { class: 'secret-key' },
          },
        ],
      }),
    },
  ],
])('finds %s', async (id, changes) => {
  expect(listFound(await review(changes))).toEqual([id]);
});

test('too few approvers do not pass the rule about a spare approver', async () => {
  const result = await review({ values: cli({ user: 4, quorum: 4 }) });
  expect(getResult(result, 'no-spare-approver')).toBe('not checked');
});

test('the summary agrees with mtls-off about a cluster without a trust anchor', async () => {
  const { summary } = await review({ anchors: cli({ trust_anchors: [] }) });
  expect(summary['mutual TLS']).toBe('not enforced');
});

test("an older client's user list does not show approvers", async () => {
  const users = cli({
    users: ['admin', 'carol'].map((name) => admin(name, { quorum: undefined })),
  });
  expect(getResult(await review({ users }), 'too-few-approvers')).toBe('not checked');
});

describe('remedies', () => {
  const listCommands = ({ findings }: Review): string[] =>
    findings.flatMap(({ steps }) => steps).flatMap(({ commands }) => commands);

  test('have an order for every rule', () => {
    expect(REPAIR_ORDER.toSorted()).toEqual(Object.keys(REVIEW_RULES).sort());
  });

  test('raise no quorum without knowing the approvers', async () => {
    const values = cli({ user: 2, quorum: 1 });
    const ofOlderClient = ['admin', 'carol'].map((name) => admin(name, { quorum: undefined }));
    for (const users of [undefined, cli({ users: ofOlderClient })]) {
      const commands = listCommands(await review({ users, values }));
      expect(commands).toContain(`cloudhsm-cli user list --cluster-id ${ID}`);
      expect(commands.join()).not.toContain('set-quorum-value');
    }
  });

  test('mark raising a quorum as permanent', async () => {
    const [{ steps }] = (await review({ values: cli({ user: 2, quorum: 1 }) })).findings;
    expect(steps.filter(({ irreversible }) => irreversible)).toMatchObject([
      { commands: [expect.stringContaining('--service quorum --value 2')] },
    ]);
  });

  test('restore a backup that is pending deletion, instead of adding an HSM', async () => {
    const backups = { Backups: [{ ...BACKUP, BackupState: 'PENDING_DELETION' }] };
    const commands = listCommands(await review({ ...withCluster({ Hsms: [] }), backups }));
    expect(commands[0]).toContain('aws cloudhsmv2 restore-backup --backup-id b ');
    expect(commands.join()).not.toContain('create-hsm');
  });

  test('restore the newest backup, although an older one is ready', async () => {
    const older = { ...BACKUP, BackupId: 'older', CreateTimestamp: 1 };
    const backups = { Backups: [older, { ...BACKUP, BackupState: 'PENDING_DELETION' }] };
    const [command] = listCommands(await review({ ...withCluster({ Hsms: [] }), backups }));
    expect(command).toContain('restore-backup --backup-id b ');
  });

  test.each([
    { Hsms: [...hsms('a'), { ...hsms('b')[0], State: 'CREATE_IN_PROGRESS' }] },
    { State: 'MODIFY_IN_PROGRESS' },
  ])('change nothing in a cluster with %j', async (fields) => {
    const result = await review({ ...withCluster(fields), values: cli({ user: 2, quorum: 1 }) });
    expect(listFound(result)).toContain('quorum-bypass');
    expect(listCommands(result)).toEqual([]);
  });

  test('leave a cluster alone once they have replaced it', async () => {
    const users = cli({ users: [admin('admin', { locked: 'true' })] });
    const values = cli({ user: 1, quorum: 1 });
    const result = await review({ ...withCluster({ Hsms: hsms('a', 'b') }), users, values });
    expect(listFound(result)).toContain('no-spare-hsm');
    expect(listCommands(result).join()).not.toContain(`create-hsm --cluster-id ${ID}`);
  });

  test('disconnect no key store without knowing that it can connect again', async () => {
    const store = { CustomKeyStoreId: 'a', CloudHsmClusterId: ID, ConnectionState: 'CONNECTED' };
    const result = await review({ stores: { CustomKeyStores: [store] } });
    expect(listCommands(result).map((command) => command.replace(/ --.*/, ''))).toEqual([
      'aws ec2 describe-security-groups',
      'aws ec2 describe-subnets',
      'aws ec2 describe-route-tables',
      'cloudhsm-cli cluster mtls list-trust-anchors',
      'cloudhsm-cli cluster mtls get-enforcement',
    ]);
  });

  test('never delete the user admin', async () => {
    const users = [admin('admin', { role: 'inconsistent' }), admin('carol'), admin('dave')];
    const result = await review({ users: cli({ users }) });
    expect(listFound(result)).toContain('inconsistent');
    expect(listCommands(result).join()).not.toContain('user delete');
  });

  test('never delete the only HSM', async () => {
    const result = await review(withCluster({ Hsms: [{ ...hsms('a')[0], State: 'DEGRADED' }] }));
    expect(listFound(result)).toContain('hsm-degraded');
    expect(listCommands(result).join()).not.toContain('delete-hsm');
  });

  test("pass a user's name to the shell as one word", async () => {
    const username = `o'brien "$(echo x)"; *`;
    const locked = { username, role: 'crypto-user', locked: 'true' };
    const users = cli({ users: [...SOUND.users.data.users, locked] });
    const [command] = listCommands(await review({ users, values: cli({ user: 1, quorum: 1 }) }));
    const script = `PASSWORD_OF_ADMIN=a; cloudhsm-cli() { printf %s "$4"; }; ${command}`;
    expect(execFileSync('bash', ['-c', script]).toString()).toBe(username);
  });
});

test('the command reads UTF-16, goes by the dates of the files, and has a baseline', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-review-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const outputs = { ...SOUND, ...withCluster({ Hsms: hsms('a', 'a\u001b') }) };
  for (const [name, content] of Object.entries(outputs)) {
    const text = `\ufeff${JSON.stringify(content, null, 2).replaceAll('\n', '\r\n')}`;
    writeFileSync(join(folder, name), text, 'utf16le');
    utimesSync(join(folder, name), NOW / 1_000, NOW / 1_000);
  }
  const [report, junit] = [join(folder, '.report'), join(folder, '.junit')];
  const run = (...words: string[]) => quickKeyspan(['cluster', 'review', folder, ...words]);
  const advised = await run('--report', report);
  expect(advised.code).toBe(0);
  expect(advised.stdout.toString()).toMatch(/^as of +2027-03-01T00:00:00Z$[^]*\[no-spare-hsm\]/m);
  expect(advised.stdout.toString()).not.toContain('\u001b');
  expect((await run('--production', '--junit', junit)).code).toBe(1);
  expect(readFileSync(junit, 'utf8')).toContain('<failure message="no spare HSM"');
  expect((await run('--production', '--baseline', report)).code).toBe(0);
  expect((await run('--baseline', report, '--at', '2027-04-01')).code).toBe(1);
  expect((await run('--at', '2020-01-01')).code).toBe(252);
  expect((await run('--save', folder)).code).toBe(252);

  expect(advised.stdout.toString()).toMatch(/^Not checked, or only in part:$[^]*open-group/m);
  expect((await run('--strict', '--junit', junit)).code).toBe(1);
  expect(readFileSync(junit, 'utf8')).toContain('<failure message="it needs');

  const inputs = [report, join(folder, 'users')];
  const before = inputs.map((path) => readFileSync(path));
  expect((await run('--baseline', report, '--junit', report)).code).toBe(252);
  expect((await run('--report', join(folder, 'users'))).code).toBe(252);
  expect(inputs.map((path) => readFileSync(path))).toEqual(before);
});
