import { expect, test } from 'vitest';
import { adviseOnPlan } from '../../../src/core/recovery/recovery-advice.js';
import { planRecovery } from '../../../src/core/recovery/recovery-rule.js';

const STATES = { serving: 'ACTIVE', stopped: 'STOPPED', starting: 'STARTING', failing: 'FAILED' };
const hsm = (id, health) => ({ id, health, state: STATES[health] });
const cluster = (...healths) => ({
  hsms: healths.map((health, at) => hsm('ab'[at], health)),
  isStoreShared: false,
});
const CLOSED = [{ path: 'old', reason: 'EACCES' }];
const OLD = { oldStore: 'it is old' };
const SHARED = { isStoreShared: true };

/** Two HSMs that keep failing, with tokens in these conditions, and a readable backup. */
const outage = (kinds, more = {}) => ({
  ...cluster('failing', 'failing'),
  examination: {
    tokens: kinds.map((kind, at) => ({ hsm: 'ab'[at], kind })),
    origin: { backup: 'backup-1' },
    unreadableBackups: [],
    closedSources: [],
    ...more,
  },
});
const GONE = ['missing', 'damaged'];

/** A confirmed loss of keys that were searched for everywhere, and not found. */
const loss = (more = {}, other = 'serving') => ({
  ...cluster('serving', other),
  loss: {
    isConfirmed: true,
    isSearched: true,
    sources: [],
    hasAll: false,
    hasEarlierVersions: false,
    unreadableBackups: [],
    closedSources: [],
    ...more,
  },
});
const FOUND = { sources: ['backup-1'], hasAll: true };

const ROWS = [
  ['nothing is lost', cluster('serving', 'failing'), { step: 'none' }, ''],
  ['there is no HSM', cluster(), { step: 'add-hsm' }, 'hsm add'],
  ['no HSM starts', cluster('failing'), { step: 'examine-tokens' }, 'up --recover'],
  ['none starts with etcd', { ...cluster('failing'), ...SHARED }, { step: 'leave-etcd' }, ''],
  [
    'one was stopped',
    { ...outage(GONE), ...cluster('stopped', 'failing') },
    { step: 'start-hsms' },
    'hsm start a',
  ],
  [
    'one is still starting',
    { ...outage(GONE), ...cluster('failing', 'starting') },
    { step: 'wait' },
    'hsm list',
  ],
  [
    'one has started meanwhile',
    { ...outage(GONE), ...cluster('failing', 'serving') },
    { step: 'none' },
    '',
  ],
  [
    'a new token fails too',
    { ...outage(GONE, { machineFault: 'no library' }), ...OLD },
    { step: 'fix-machine', reason: 'no library' },
    '',
  ],
  [
    'a copy of a token works',
    { ...outage(['damaged', 'intact']), ...OLD },
    { step: 'fix-access', tokens: [{ hsm: 'b' }] },
    '',
  ],
  [
    'a trial proves nothing',
    outage(['unknown', 'missing']),
    { step: 'fix-access', tokens: [{ hsm: 'a' }] },
    '',
  ],
  [
    'only the token of a former HSM was tried',
    outage([], { tokens: [{ hsm: 'c', kind: 'damaged' }] }),
    { step: 'examine-tokens' },
    'up --recover',
  ],
  ['a token was not tried', outage(['damaged']), { step: 'examine-tokens' }, 'up --recover'],
  [
    'the tokens are gone',
    outage(GONE, { closedSources: CLOSED }),
    { step: 'replace-hsms', origin: { backup: 'backup-1' } },
    'up --recover',
  ],
  ['they are gone with etcd', { ...outage(GONE), ...SHARED }, { step: 'leave-etcd' }, ''],
  [
    'they are gone, and the store is old',
    { ...outage(GONE), ...OLD },
    { step: 'adopt-store', reason: 'it is old' },
    'store adopt',
  ],
  [
    'only a closed folder is left',
    outage(GONE, { origin: undefined, closedSources: CLOSED }),
    { step: 'open-sources', closed: CLOSED },
    '',
  ],
  [
    'no backup can be read',
    outage(GONE, { origin: undefined, unreadableBackups: ['x'] }),
    { step: 'supply-backup', unreadable: ['x'] },
    'up --recover --backup-file FILE',
  ],
  [
    'a stopped HSM may have a key',
    loss(FOUND, 'stopped'),
    { step: 'start-hsms', hsms: [hsm('b', 'stopped')] },
    'hsm start b',
  ],
  ['a starting HSM may have it', loss({}, 'starting'), { step: 'wait' }, 'hsm list'],
  [
    'a failing HSM may have it',
    loss({}, 'failing'),
    { step: 'fix-hsms', hsms: [hsm('b', 'failing')] },
    'hsm list',
  ],
  ['an old store misses it', { ...loss(FOUND), ...OLD }, { step: 'adopt-store' }, 'store adopt'],
  [
    'only a request has missed it',
    loss({ isConfirmed: false }),
    { step: 'confirm-loss' },
    'cluster check --repair',
  ],
  [
    'a backup has it',
    loss({ ...FOUND, isSearched: false }, 'failing'),
    { step: 'copy-keys', ...FOUND },
    'cluster recover-lost',
  ],
  [
    'the search is not done',
    loss({ isSearched: false, hasEarlierVersions: true }),
    { step: 'search' },
    'cluster recover-lost',
  ],
  [
    'a closed folder may have it',
    loss({ closedSources: CLOSED, hasEarlierVersions: true }),
    { step: 'open-sources' },
    '',
  ],
  [
    'a damaged backup may have it',
    loss({ unreadableBackups: ['x'] }),
    { step: 'put-backups-back', otherwise: 'give-up' },
    'cluster recover-lost',
  ],
  [
    'a damaged backup may have a later version',
    loss({ unreadableBackups: ['x'], hasEarlierVersions: true }),
    { step: 'put-backups-back', otherwise: 'revert' },
    'cluster recover-lost',
  ],
  [
    'only an earlier version is left',
    loss({ hasEarlierVersions: true }),
    { step: 'revert' },
    'cluster recover-lost --earlier-versions',
  ],
  ['it is nowhere', loss(), { step: 'give-up' }, ''],
];

test.each(ROWS)('the plan if %s', (_, evidence, expected, command) => {
  const plan = planRecovery(evidence);
  expect(plan).toMatchObject(expected);
  const [first = ''] = adviseOnPlan(plan, { cluster: undefined }).commands;
  expect(first.replace('keyspan ', '')).toBe(command);
});

test('the advice after a failed start needs no running daemon', () => {
  const commands = ROWS.filter(([, evidence]) => evidence.examination)
    .map(([, evidence]) => planRecovery(evidence))
    .flatMap((plan) => adviseOnPlan(plan, { cluster: 'cluster-1', isDown: true }).commands);
  expect(new Set(commands.map((command) => command.split(' ')[1]))).toEqual(new Set(['up']));
});

test.each([
  ['an outage', 'failing', {}],
  ['a lost key', 'serving', { loss: { isConfirmed: true, sources: [] } }],
])('in %s, an HSM without its program needs a restart of the daemon', (_, other, more) => {
  const stranded = { ...hsm('a', 'failing'), lacksProgram: true };
  const plan = planRecovery({ hsms: [stranded, hsm('b', other)], isStoreShared: false, ...more });
  expect(plan).toEqual({ step: 'restart-daemon', hsms: [stranded] });
  expect(adviseOnPlan(plan, { cluster: undefined }).commands).toEqual(['keyspan restart']);
});

const adviseOn = (evidence) => adviseOnPlan(planRecovery(evidence), { cluster: undefined }).text;

test.each(['stopped', 'starting', 'failing'])('a backup is named while an HSM is %s', (health) => {
  expect(adviseOn(loss(FOUND, health))).toContain('in backup-1');
  expect(adviseOn(loss({}, health))).not.toContain('recover-lost');
  expect(adviseOn({ ...loss(FOUND, health), ...OLD })).not.toContain('recover-lost');
});

test('until the backups have been searched, that search comes before a wipe', () => {
  expect(adviseOn(loss({ isSearched: false }, 'failing'))).toMatch(/recover-lost.*hsm wipe/);
});
