import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { newHsmKeyId } from '../../src/core/ids.js';
import { HSM_OPERATIONS, type HsmOperation } from '../../src/protocol/hsm/frames.js';
import { HsmHost, PASSWORDS, type FrameClient } from '../support/hsm/hsm-host.js';

/**
 * An independent copy of the permissions table (AWS CloudHSM User Guide, "HSM user permissions
 * table"). Nothing here is read from the HSM's own rules. An HSM may allow less than the table
 * does.
 */
const WHO = ['nobody', 'unactivated-admin', 'admin', 'crypto-user', 'appliance-user'] as const;
type Who = (typeof WHO)[number];

interface Row {
  readonly what: string;
  /** who is allowed, according to the table */
  readonly may: readonly Who[];
  readonly operations: readonly string[];
}

const EVERYBODY: readonly Who[] = WHO;
const USERS: readonly Who[] = ['admin', 'crypto-user', 'appliance-user'];

const ROWS: readonly Row[] = [
  {
    what: 'reading basic information about a cluster, its users and its quorum values',
    may: EVERYBODY,
    operations: ['info', 'user-list', 'login-list', 'token-list', 'quorum-values', 'mtls-policy'],
  },
  { what: 'logging in', may: EVERYBODY, operations: ['login', 'mfa-challenge'] },
  {
    what: 'logging out',
    may: ['unactivated-admin', ...USERS],
    operations: ['logout'],
  },
  { what: 'activation', may: ['unactivated-admin'], operations: ['activate'] },
  { what: "one's own password", may: USERS, operations: ['user-change-password'] },
  {
    what: "one's own second factor, key and tokens",
    may: ['admin', 'crypto-user'],
    operations: ['user-change-mfa', 'user-change-quorum', 'token-create', 'token-delete'],
  },
  {
    what: 'adding and removing users, and setting quorum values',
    may: ['admin'],
    operations: ['user-create', 'user-delete', 'user-extract', 'user-insert', 'quorum-set'],
  },
  {
    what: 'managing mutual TLS',
    may: ['admin'],
    operations: ['mtls-register', 'mtls-deregister', 'mtls-enforce'],
  },
  {
    what: 'reading key digests for synchronization',
    may: USERS,
    operations: ['inventory', 'store-seen'],
  },
  {
    what: 'extracting and inserting masked objects',
    may: USERS,
    operations: [
      'extract',
      'insert',
      'users-extract',
      'users-compare',
      'users-apply',
      'users-restore',
      'token-check',
      'record-extract',
      'shares-find',
      'record-unshare',
      'key-renew',
      'object-classes',
      'record-apply',
      'discard',
      'hide',
      'handover',
      'backup',
      'backup-keys',
      'leave',
    ],
  },
  {
    what: 'serving partitions and directories',
    may: ['appliance-user'],
    operations: Object.keys(HSM_OPERATIONS).filter((name) =>
      /^(?:partition|directory)-/.test(name),
    ),
  },
  { what: 'resetting failed logins', may: ['appliance-user'], operations: ['user-reset-failures'] },
  {
    what: 'managing keys',
    may: ['crypto-user'],
    operations: [
      'generate',
      'import',
      'key-generate',
      'key-pair-generate',
      'key-import',
      'key-unwrap',
      'key-keep',
      'key-wrap',
      'key-destroyable',
      'key-drop',
      'object-create',
      'object-copy',
      'p11-derive',
    ],
  },
  {
    what: 'finding and reading PKCS #11 objects that are not private',
    may: USERS,
    operations: ['object-find', 'object-reveal'],
  },
  {
    what: 'listing and replicating keys, and (for admins) marking one as trusted',
    may: ['admin', 'crypto-user'],
    operations: ['key-find', 'key-export', 'key-acceptable', 'record-prepare'],
  },
  {
    what: 'using keys',
    may: ['crypto-user'],
    operations: [
      'encrypt',
      'decrypt',
      'reencrypt',
      'data-key',
      'data-key-pair',
      'key-agree',
      'key-encapsulate',
      'key-decapsulate',
      'sign',
      'direct-use',
    ],
  },
  {
    what: 'digests, random numbers, and using public keys that are readable by all',
    may: USERS,
    operations: [
      'random',
      'digest',
      'p11-cipher',
      'verify',
      'stream-open',
      'stream-update',
      'stream-final',
      'stream-close',
    ],
  },
  // not visible to CloudHSM users: the cluster's own key, which the daemon's listener uses
  { what: "the cluster's own key", may: ['appliance-user'], operations: ['cluster-key'] },
  // available only in phase `new` or with fault injection: a member refuses them for everybody
  {
    what: 'joining a cluster, and injecting faults',
    may: [],
    operations: [
      'identity',
      'found',
      'join-offer',
      'join',
      'rejoin',
      'fault-add',
      'fault-list',
      'fault-clear',
    ],
  },
];

/**
 * The appliance user may use `generate` only for the cluster's key, so request another kind of key.
 */
const generated = { keyId: newHsmKeyId(), kind: 'aes-256', label: '' };
/** Valid fields for operations that check the caller a second time, after validation. */
const FIELDS: Readonly<Record<string, object>> = {
  generate: generated,
  'fault-add': {
    rule: { operation: '*', when: 'before', nth: 1, times: 1, action: { do: 'drop' } },
  },
};

let host: HsmHost;
let client: FrameClient;
const sessions: Record<Who, number> = {
  nobody: 0,
  'unactivated-admin': 0,
  admin: 0,
  'crypto-user': 0,
  'appliance-user': 0,
};
/** the HSM whose admin has not been activated yet */
let fresh: FrameClient;

beforeAll(async () => {
  host = await HsmHost.open();
  const [hsm, before] = [await host.newHsm().start(), await host.newHsm().start()];
  client = await hsm.connect();
  fresh = await before.connect();
  sessions.admin = await host.found(hsm, client);
  const user = { username: 'alice', role: 'crypto-user', password: PASSWORDS.user };
  await client.ask('user-create', user, { session: sessions.admin });
  sessions['crypto-user'] = await client.login('alice', PASSWORDS.user);
  sessions['appliance-user'] = await client.login('app_user', PASSWORDS.appUser);
  await host.foundOnly(before, fresh);
  sessions['unactivated-admin'] = await fresh.login('admin', PASSWORDS.preCrypto);
});
afterAll(() => host[Symbol.asyncDispose]());

test('the table contains each operation once', () => {
  const written = ROWS.flatMap(({ operations }) => operations);
  expect([...written].sort()).toEqual(Object.keys(HSM_OPERATIONS).sort());
});

const forbidden = ROWS.flatMap(({ what, may, operations }) =>
  operations.flatMap((operation) =>
    WHO.filter((who) => !may.includes(who)).map((who) => ({ what, operation, who })),
  ),
);

describe('an HSM refuses what the table forbids', () => {
  test.each(forbidden)('$who: $operation ($what)', async ({ operation, who }) => {
    const connection = who === 'unactivated-admin' ? fresh : client;
    const fields = FIELDS[operation] ?? {};
    const asked = connection.ask<HsmOperation>(operation, fields, { session: sessions[who] });
    const code = await asked.then(
      () => 'done',
      (error: { code: string }) => error.code,
    );
    const { phase } = HSM_OPERATIONS[operation as HsmOperation];
    const isNever = phase === 'new' || operation.startsWith('fault-');
    const refusals = who === 'nobody' ? ['HsmNotLoggedIn'] : ['HsmRoleRefused'];
    expect(isNever ? ['HsmPhase'] : refusals).toContain(code);
  });

  test("only admins can change another user's password or second factor", async () => {
    const others = { username: 'admin', role: 'admin', password: PASSWORDS.user };
    const factor = { username: 'admin', role: 'admin' };
    for (const who of ['crypto-user', 'appliance-user'] as const) {
      const as = { session: sessions[who] };
      for (const [operation, fields] of [
        ['user-change-password', others],
        ['user-change-mfa', factor],
      ] as const) {
        const refused = expect.objectContaining({ code: 'HsmRoleRefused' }) as unknown;
        await expect(client.ask(operation, fields, as)).rejects.toEqual(refused);
      }
    }
    expect(await client.login('admin', PASSWORDS.admin)).toBeGreaterThan(0);
  });
});
