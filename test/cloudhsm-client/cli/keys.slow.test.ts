// @module-tag long
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import {
  cloudhsmCommand,
  cloudhsmLines,
  type Printed,
} from '../../support/cluster/cloudhsm-lines.js';
import { cloneCluster } from '../../support/cluster/cloned-cluster.js';
import { useRecordedRequests } from '../../support/cluster/recorded-requests.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';

// test/scripts/transcripts has each command's output; these tests check the rest
const { daemon, home, path, json } = useCommands();
const requests = useRecordedRequests();

const PASSWORD = 'password-1';
const AES = 'key generate-symmetric aes --key-length-bytes 32';
let login: string;
let userPin: string;
let asAdmin: Record<string, string>;
beforeAll(async () => {
  const { admin, cryptoUser } = await json('credentials');
  login = `login --username crypto_user --role crypto-user --password ${cryptoUser.password}`;
  userPin = `crypto_user:${cryptoUser.password}`;
  asAdmin = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: `admin:${admin.password}` };
  for (const name of ['cu2', 'cu3', 'alice']) {
    await run(`user create --username ${name} --role crypto-user --password ${PASSWORD}`);
  }
});

/** Runs one command as the admin, and returns what it printed as `data`. */
async function run(line: string, input: readonly string[] = []): Promise<unknown> {
  return ((await cloudhsmCommand(line.split(' '), { home, input, env: asAdmin })) as Printed).data;
}

/** Logs in and runs the lines in one session. */
async function runSession(
  lines: readonly string[],
  env: Record<string, string> = {},
): Promise<Printed[]> {
  return (await cloudhsmLines([login, ...lines], { home, env })).slice(1);
}

/** Like `runSession`, for lines that must succeed. Returns what each printed as `data`. */
async function succeed<T = Fields>(...lines: readonly string[]): Promise<T[]> {
  const answers = await runSession(lines);
  expect(answers.filter(({ error_code }) => error_code !== 0)).toEqual([]);
  return answers.map(({ data }) => data as T);
}

type Fields = Record<string, unknown>;
interface Key {
  readonly 'key-reference': string;
  readonly attributes: Fields;
}
interface Page {
  readonly matched_keys: readonly Key[];
}
const labels = ({ matched_keys }: Page): unknown[] =>
  matched_keys.map(({ attributes }) => attributes['label']);

describe('key list', () => {
  test('pages through more keys than the daemon returns at once', async () => {
    const count = 1_010;
    const generate = `${AES} --label paged --session`;
    const pages = [
      ['--max-items 1010', 0, count],
      ['', 0, 10],
      ['--starting-token 10', 10, 20],
      ['--max-items 2 --starting-token 1009', 1_009, count],
      ['--starting-token 5000', count, count],
      ['--max-items 150 --starting-token 850 -v', 850, 1_000],
      ['--starting-token 1005 --verbose', 1_005, count],
    ] as const;
    const lists = pages.map(([options]) => `key list --filter attr.label=paged ${options}`);
    const printed = await succeed<Page>(...Array<string>(count).fill(generate), ...lists);
    const found = printed.slice(count).map((page) => ({
      ...page,
      matched_keys: page.matched_keys.map((key) => key['key-reference']),
    }));
    const all = found[0]?.matched_keys ?? [];
    expect(new Set(all).size).toBe(count);
    expect(found).toEqual(
      pages.map(([, begin, end]) => ({
        matched_keys: all.slice(begin, end),
        total_key_count: count,
        returned_key_count: end - begin,
        ...(end < count && { next_token: String(end) }),
      })),
    );
    // it requests only references for the keys before a page
    expect(requests.params('KeyFind').slice(-6)).toMatchObject([
      { limit: 850, verbose: false },
      { limit: 100, verbose: true, after: all[849] },
      { limit: 50, verbose: true, after: all[949] },
      { limit: 1_000, verbose: false },
      { limit: 5, verbose: false, after: all[999] },
      { limit: 10, verbose: true, after: all[1_004] },
    ]);
  });

  test.each(['--max-items 0', '--max-items x', '--starting-token -1', '--starting-token x'])(
    '%s is refused',
    async (options) => {
      const message = expect.stringMatching(/^(--[a-z-]+ must be a whole number|unknown option)/);
      expect(await runSession([`key list ${options}`])).toEqual([{ error_code: 1, data: message }]);
      expect(requests.params('KeyFind')).toEqual([]);
    },
  );

  test('combines filters, quoted or not, in one or several options', async () => {
    const [made] = await succeed<{ key: Key }>(
      `${AES} --label filtered --attributes sign=true`,
      `${AES} --label "two words" --attributes sign=true`,
      `${AES} --label "two words" --attributes sign=false`,
    );
    const reference = `0x${BigInt(made?.key['key-reference'] ?? '')
      .toString(16)
      .toUpperCase()}`;
    const byId = `key-reference=${reference}`;
    const pages = await succeed<Page>(
      'key list --filter attr.label=filtered attr.class=secret-key --max-items 3',
      'key list --filter attr.label=filtered attr.class=private-key',
      'key list --filter attr.label="two words" --filter attr.sign=true',
      `key list --filter='attr.sign=true attr.label=filtered' --filter ${byId}`,
    );
    expect(pages.map(labels)).toEqual([['filtered'], [], ['two words'], ['filtered']]);
  });
});

describe('a command that operates on one key', () => {
  const commands = (label: string): string[] => [
    `key share --filter attr.label=${label} --username cu2 --role crypto-user`,
    `key set-attribute --filter attr.label=${label} --name sign --value true`,
    `crypto sign ed25519 --key-filter attr.label=${label} --data YWJj`,
    `key delete --filter attr.label=${label}`,
    `quorum token-sign generate --service key-usage --token t --filter attr.label=${label}`,
  ];

  test.each([
    [0, 'Key not found'],
    [2, 'More than one key matches the filter'],
  ])('is refused with %d matching keys', async (count, data) => {
    const generate = Array<string>(count).fill(`${AES} --label twin --session`);
    const lines = commands('twin');
    const answers = await runSession([...generate, ...lines]);
    expect(answers.slice(count)).toEqual(lines.map(() => ({ error_code: 1, data })));
    const others = requests.actions().filter((action) => !/^Key(?:Find|Generate)$/.test(action));
    expect(others).toEqual(['UserLogin', 'UserLogout']);
  });

  test('acts on the key that matches', async () => {
    const pair = 'key generate-asymmetric-pair ec --curve ed25519 --public-label its-public';
    await succeed(`${pair} --private-label chosen --private-attributes id=0x01`);
    const lines = commands('chosen');
    const list = 'key list --filter attr.label=chosen --verbose';
    const printed = await succeed(...lines.slice(0, 3), list, lines[3] ?? '', list);
    expect(printed.slice(2)).toMatchObject([
      { signature: expect.any(String) },
      {
        matched_keys: [
          {
            'key-info': { 'shared-users': [{ username: 'cu2' }] },
            attributes: { sign: true, id: '0x01' },
          },
        ],
      },
      {},
      { matched_keys: [] },
    ]);
  });
});

test('a new key can be shared with several users', async () => {
  const [made] = await succeed(`${AES} --label shared --share-crypto-users cu2 cu3`);
  const users = [{ username: 'cu2' }, { username: 'cu3' }];
  expect(made).toMatchObject({ key: { 'key-info': { 'shared-users': users } } });
});

describe('wrapped keys', () => {
  const unwrap = 'key unwrap aes-gcm --filter attr.label=kek --label again --key-type-class aes';

  test('are printed, or written to --path and read from there', async () => {
    const [payload, wrapping] = await succeed<{ key: Key }>(
      `${AES} --label payload`,
      `${AES} --label kek --attributes wrap=true unwrap=true`,
    );
    const mechanism = '--tag-length-bits 64 --aad 0x10';
    const filters = '--payload-filter attr.label=payload --wrapping-filter attr.label=kek';
    const line = `key wrap aes-gcm ${filters} ${mechanism}`;
    const [printed, written] = await succeed<Record<string, string>>(
      line,
      `${line} --path ${path('wrapped')}`,
    );
    const common = {
      payload_key_reference: payload?.key['key-reference'],
      wrapping_key_reference: wrapping?.key['key-reference'],
      iv: expect.stringMatching(/^0x[0-9a-f]{24}$/),
    };
    expect(printed).toEqual({ ...common, wrapped_key_data: expect.any(String) });
    expect(written).toEqual(common);
    const from = `${unwrap} ${mechanism} --iv ${written?.['iv']} --data-path ${path('wrapped')}`;
    const attributes = { 'check-value': payload?.key.attributes['check-value'] };
    expect(await succeed(from)).toMatchObject([{ key: { attributes } }]);

    const signatures = [{ username: 'cu2', role: 'crypto-user', signature: 'c2ln' }];
    writeFileSync(path('approval'), JSON.stringify({ approval_data: 'YWJj', signatures }));
    await runSession([`${from} --approval ${path('approval')}`]);
    expect(requests.params('KeyUnwrap').at(-1)).toMatchObject({
      approval: { data: 'YWJj', signatures },
    });
  });

  test('need an existing file, which is read before any request', async () => {
    const line = 'key unwrap aes-no-pad --filter attr.label=b --label l --key-type-class aes';
    expect(await runSession([`${line} --data-path /nowhere`])).toEqual([
      {
        error_code: 1,
        data: 'The file /nowhere cannot be read: there is no such file or folder (ENOENT)',
      },
    ]);
    expect(requests.params('KeyFind')).toEqual([]);
  });
});

test.each([
  ['disabled by the flag', ' --disable-key-availability-check', 'false', false],
  ['disabled by the environment', '', 'true', false],
  ['enabled by default', '', 'false', undefined],
])('the key-availability check is %s', async (_, flag, variable, wanted) => {
  const lines = ['key list', `${AES} --label available`].map((line) => line + flag);
  await runSession(lines, { CLOUDHSM_DISABLE_KEY_AVAILABILITY_CHECK: variable });
  for (const action of ['KeyFind', 'KeyGenerate']) {
    expect(requests.params(action).map((one) => one['availabilityCheck'])).toEqual([wanted]);
  }
});

describe('several logins', () => {
  let own: string;
  let other: string;
  beforeAll(async () => {
    [own, other] = [(await daemon.status()).cluster.id, await cloneCluster(daemon)];
  });
  const notLoggedIn = (): Printed => ({
    error_code: 1,
    data: `You are not logged in to the cluster ${other}`,
  });

  test('are selected by the cluster of a command; the newest is the default', async () => {
    const list = 'key list --filter attr.label=only-own';
    const answers = await runSession([
      `${AES} --label only-own --session`,
      `${login} --cluster-id ${other}`,
      list,
      `${list} --cluster-id ${own}`,
      `${list} --cluster-id ${other}`,
      'logout',
      list,
      `${list} --cluster-id ${other}`,
    ]);
    const found = (total_key_count: number): object => ({ data: { total_key_count } });
    expect(answers.slice(2)).toMatchObject([
      found(0),
      found(1),
      found(0),
      {},
      found(1),
      notLoggedIn(),
    ]);
    // remaining logins are logged out on exit
    expect(requests.sessions('UserLogout')).toEqual(requests.sessions('KeyFind').slice(0, 2));
  });

  test('are used for replication, with the credentials in the environment as a fallback', async () => {
    await succeed(`${AES} --label first`, `${AES} --label second`);
    const ends = `--source-cluster-id ${own} --destination-cluster-id ${other}`;
    const replicate = (label: string): string =>
      `key replicate --filter attr.label=${label} ${ends} --disable-key-availability-check`;
    expect(await runSession([replicate('first')])).toEqual([notLoggedIn()]);
    await succeed(`${login} --cluster-id ${other}`, replicate('first'));
    const env = { DESTINATION_CLOUDHSM_ROLE: 'crypto-user', DESTINATION_CLOUDHSM_PIN: userPin };
    expect(await runSession([replicate('second')], env)).toMatchObject([{ error_code: 0 }]);
    const [, ...pages] = await succeed<Page>(
      `${login} --cluster-id ${other}`,
      ...['first', 'second'].map((label) => `key list --filter attr.label=${label}`),
    );
    expect(pages.map(labels)).toEqual([['first'], ['second']]);
    // the login that the command created is logged out when the command finishes
    expect(requests.params('UserLogout')).toHaveLength(requests.params('UserLogin').length);
  });
});

describe('a second factor', () => {
  const user = '--username alice --role crypto-user';

  test('is requested on standard input', async () => {
    using signer = new TokenSigner();
    const [unsigned, signed, key] = [path('unsigned'), path('signed'), path('key.pub')];
    writeFileSync(key, signer.pem);
    /** Signs the tokens in the daemon's next answer to `action`, into another file. */
    const signNext = (action: string): void =>
      requests.after(action, async (answer) => {
        const tokens = (answer['tokens'] as { token: string }[]).map(({ token }) => ({
          approval_data: token,
          signed: signer.sign(Buffer.from(token, 'base64')).toString('base64'),
        }));
        writeFileSync(signed, JSON.stringify({ tokens }));
      });
    const change = `user change-mfa token-sign ${user} --token ${unsigned}`;
    const twice = ['password-2', 'password-2'];
    const alice = { username: 'alice', role: 'crypto-user' };

    expect(await run(change, [...twice, '', key])).toBe(
      `The file ${unsigned} is not a token file: a token is not signed`,
    );
    signNext('QuorumGenerate');
    expect(await run(change, [...twice, signed])).toBe('No public key was given');
    expect(await run(`${change} --deregister`)).toBe('Give either --token or --deregister');
    signNext('QuorumGenerate');
    expect(await run(`${change} --change-quorum`, [...twice, signed, key])).toMatchObject(alice);
    const enabled = [{ strategy: 'token-sign', status: 'enabled' }];
    expect(await run('user list')).toEqual({
      users: expect.arrayContaining([
        expect.objectContaining({ ...alice, mfa: enabled, quorum: enabled }),
      ]),
    });

    signNext('UserMfaTokens');
    const withFactor = `login ${user} mfa-token-sign --token ${unsigned}`;
    expect(await run(withFactor, ['password-2', signed])).toEqual(alice);
    expect(JSON.parse(readFileSync(unsigned, 'utf8'))).toMatchObject({
      tokens: [{ approval_data: expect.any(String), signed: '' }],
    });

    await run(`user change-mfa token-sign ${user} --disable --change-password password-3`);
    expect(await run(`login ${user} --password password-3`)).toEqual(alice);
  });

  test('is not requested if its file cannot be written', async () => {
    const file = path('none/of/these');
    const line = `login ${user} --password ${PASSWORD} mfa-token-sign --token ${file}`;
    expect(await run(line)).toBe(
      `The file ${file} cannot be written: there is no such folder (ENOENT)`,
    );
    expect(existsSync(file)).toBe(false);
    expect(requests.params('UserLogin')).toEqual([]);
  });
});
