// @module-tag python
import { createPublicKey, verify } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { formatKeyTable } from '../../../src/cli/kms/key-text.js';
import { keyspan } from '../../support/daemon/command.js';
import { onScreen, useCommands } from '../../support/daemon/everyday.js';
import { policy } from '../../support/aws/principals-fixture.js';
import { query } from '../../support/aws/query-client.js';

const { daemon, home, run, text, json, failure } = useCommands({ hsms: 3 });
const OTHER_ROOT = 'arn:aws:iam::444455556666:root';
const count = async (): Promise<number> => (await json('key list')).length;

test('an empty list says how to create a key', async () => {
  const stderr = expect.stringContaining('keyspan key create');
  expect(await run('key list')).toEqual({ code: 0, stdout: '', stderr });
  expect(await run('key list --json')).toEqual({ code: 0, stdout: '[]\n', stderr: '' });
});

test("a command lets OpenSSL verify the server against the home's CA", async () => {
  const spy = join(home, 'spy.cjs');
  writeFileSync(
    spy,
    `const tls = require('node:tls');
    const { connect } = tls;
    tls.connect = (options) => {
      console.error(JSON.stringify([options.ca, options.rejectUnauthorized ?? true]));
      return connect(options);
    };`,
  );
  const env = { NODE_OPTIONS: `--require ${spy}` };
  const outcome = await keyspan(['call', 'ListKeys'], { home, env });
  expect(outcome.code).toBe(0);
  expect(JSON.parse(outcome.stderr)).toEqual([readFileSync(daemon.home.customerCa, 'utf8'), true]);
});

describe('key create', () => {
  test('makes a key that signs under its short alias', async () => {
    const id = await text('key create --spec RSA_2048 --usage sign --alias release');
    const { KeyMetadata } = await json('call DescribeKey {"KeyId":"alias/release"}');
    expect(KeyMetadata).toMatchObject({ KeyId: id, KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' });
    const [file, signature] = [join(home, 'file'), join(home, 'signature')];
    writeFileSync(file, 'a release');
    await text(`sign ${file} --key release -o ${signature}`);
    await text(`verify ${file} --key release --signature ${signature}`);
  });

  test.each([
    ['--usage mac', 'HMAC_256', 'GENERATE_VERIFY_MAC'],
    ['--usage KEY_AGREEMENT', 'ECC_NIST_P256', 'KEY_AGREEMENT'],
    ['--spec ecc-nist-p384', 'ECC_NIST_P384', 'SIGN_VERIFY'],
  ])('%s makes %s for %s', async (options, spec, usage) => {
    expect(await json(`key create ${options}`)).toMatchObject({ spec, usage });
  });

  test('takes aliases, a description, tags, a policy and a region', async () => {
    const [path, document] = [join(home, 'policy.json'), policy('kms:*', { Principal: '*' })];
    writeFileSync(path, document);
    const key = await json(
      `key create --alias b --alias alias/a --description Orders --tag team=x=y --policy ${path} ` +
        '--multi-region --region eu-west-1',
    );
    expect(key).toMatchObject({
      aliases: ['alias/a', 'alias/b'],
      description: 'Orders',
      tags: { team: 'x=y' },
      multiRegion: true,
      region: 'eu-west-1',
    });
    expect(JSON.parse(key.policy)).toEqual(JSON.parse(document));
  });

  test.each([
    ['--alias release', /^AlreadyExistsException: alias\/release already names arn:/],
    ['--alias aws/s3', /^KeyspanUsage: .* must not begin with aws\//],
    ['--alias a.b', /^KeyspanUsage: .* letters, digits/],
    ['--spec RSA_2048', /^KeyspanUsage: RSA_2048 needs --usage/],
    ['--spec RSA_1024', /^KeyspanUsage: .* one of SYMMETRIC_DEFAULT, RSA_2048/],
    ['--spec HMAC_256 --usage sign', /^ValidationException: .* not compatible/],
    ['--key-store none', /^CustomKeyStoreNotFoundException/],
    ['--xks-key one', /^ValidationException/],
    ['--as nobody', /^KeyspanUsage: There is no user nobody/],
  ])('%s is refused and leaves no key', async (options, error) => {
    const before = await count();
    expect(await failure(`key create ${options}`)).toMatch(error);
    expect(await count()).toBe(before);
  });

  test('names the key that it made if the caller may not add the alias', async () => {
    const { aws } = (await daemon.status()).endpoints;
    await query(aws, 'iam', 'CreateUser', { UserName: 'alice' });
    const PolicyDocument = policy(['kms:CreateKey', 'kms:PutKeyPolicy']);
    await query(aws, 'iam', 'PutUserPolicy', {
      UserName: 'alice',
      PolicyName: 'p',
      PolicyDocument,
    });
    expect(await failure('key create --alias hers --as alice')).toMatch(
      /^AccessDeniedException: arn:.* was created, but without alias\/hers: User: .*alice/,
    );
  });
});

describe('key list', () => {
  test('shows a table, oldest key first, with regions and accounts only if they differ', async () => {
    const id = await text(`key create --alias release --as ${OTHER_ROOT}`);
    const lines = (await text('key list')).split('\n');
    expect(lines[0]).toMatch(/^KEY +ALIASES +STATE +SPEC +USAGE +REGION +ACCOUNT +DESCRIPTION$/);
    expect(lines[1]).toMatch(/ alias\/release +Enabled +RSA_2048 +sign +us-east-1 +123456789012$/);
    expect(await text('key list --account 444455556666')).toBe(
      `KEY${' '.repeat(35)}ALIASES        STATE    SPEC               USAGE\n` +
        `${id}  alias/release  Enabled  SYMMETRIC_DEFAULT  encrypt`,
    );
  });

  test.each(['ORDERS', 'alias/b', 'mrk-', '--region eu-west-1'])('finds %s', async (words) => {
    expect(await json(`key list ${words}`)).toMatchObject([{ description: 'Orders' }]);
  });

  test('says so if nothing matches', async () => {
    expect((await run('key list nothing')).stderr).toMatch(/^No key matches/);
  });

  test('comes in pages, and sends KMS no request', async () => {
    const audited = await text('audit tail -n 1 --event DescribeKey');
    const first = await callOperator(daemon.home, 'KeyList', { limit: 4 });
    const rest = await callOperator(daemon.home, 'KeyList', { limit: 3, after: first.next });
    const ids = [...first.keys, ...rest.keys].map(({ id }) => id);
    expect([new Set(ids).size, first.total, rest.next]).toEqual([await count(), 7, undefined]);
    expect(await text('audit tail -n 1 --event DescribeKey')).toBe(audited);
  });

  test('formats more keys than a function call can have arguments', async () => {
    const keys = Array.from({ length: 150_000 }).fill((await json('key list'))[0]);
    expect(formatKeyTable(keys as never).split('\n')).toHaveLength(150_001);
  });
});

test('a key is disabled, enabled, rotated, and deleted by its short alias', async () => {
  const id = await text('key create --alias app');
  const [plain, sealed] = [join(home, 'plain'), join(home, 'sealed')];
  writeFileSync(plain, 'a letter');
  await text(`encrypt ${plain} --key app -o ${sealed}`);
  expect(await text('key disable app')).toBe('alias/app is disabled.');
  expect(await failure(`decrypt ${sealed}`)).toMatch(/^DisabledException/);
  expect(await text(`key enable ${id}`)).toBe('alias/app is enabled.');
  const { materials } = await json('key rotate app');
  expect(materials).toMatchObject([{ current: false }, { current: true, rotation: 'ON_DEMAND' }]);
  expect(await text(`decrypt ${sealed} --key app`)).toBe('a letter');
  expect(await text('key rotate app --every 90')).toMatch(/every 90 days, next on \d{4}-/);
  expect((await json('key rotate app --off')).rotation).toBeUndefined();
  expect(await text('key delete app')).toContain(`keyspan key delete ${id} --cancel`);
  expect(await text('key delete app --cancel')).toBe('alias/app is kept, and is now Disabled.');
  expect(await json('key delete app --days 7')).toMatchObject({ state: 'PendingDeletion' });
  await text('clock advance 8d');
  expect(await failure(`key show ${id}`)).toMatch(/^NotFoundException/);
  expect(await json(`key list ${id}`)).toEqual([]);
});

test('an id is found in any region and account, and an alias where the options say', async () => {
  const [far] = await json('key list Orders');
  expect(await json(`key disable ${far.id}`)).toMatchObject({ state: 'Disabled' });
  expect(await json('key enable a --region eu-west-1')).toMatchObject({ id: far.id });
  expect(await failure('key show a')).toMatch(/^NotFoundException: Alias/);
  expect(await failure(`key show ${far.id} --region us-east-1`)).toMatch(/^NotFoundException/);
  const theirs = await json('key disable release --account 444455556666');
  expect(theirs).toMatchObject({ account: '444455556666', state: 'Disabled' });
});

test('a change is authorized and audited as the caller of --as', async () => {
  expect(await failure('key disable release --as alice')).toMatch(/^AccessDeniedException/);
  const { accessKeyId, secretAccessKey, sessionToken } = await callOperator(
    daemon.home,
    'IssueCredentials',
    { principal: 'alice' },
  );
  const env = {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  };
  expect((await run('key delete release --as env', env)).stderr).toContain('user/alice');
  expect((await run('policy explain --as env --action CreateKey', env)).stdout).toMatch(
    /ALLOWED: User: .*user\/alice/,
  );
  await expect
    .poll(() => text('audit tail --event DisableKey -n 1'), { timeout: 20_000 })
    .toMatch(/user\/alice +DisableKey .* AccessDenied$/);
});

test('policy explain takes --as and short names, and advises only on a terminal', async () => {
  const short = await run('policy explain --as alice --action Sign --key release');
  const long = 'arn:aws:iam::123456789012:user/alice --action kms:Sign --key alias/release';
  expect(short).toEqual(await run(`policy explain --principal ${long}`));
  expect(short.stdout).toMatch(/\nDENIED: [^\n]*\n$/);
  const [code, screen] = await onScreen(home, `policy explain --as ${long}`);
  expect([code, screen.startsWith(short.stdout)]).toEqual([1, true]);
  expect(screen).toMatch(/add to an identity policy of .*alice:\n {2}\{"Effect":"Allow"/);
  expect(await failure('policy explain --action Sign')).toContain('--principal');
  expect(await failure(`policy explain --as a --principal ${long}`)).toContain('cannot be used');
});

describe('key alias', () => {
  test("adds and removes an alias in the key's own region", async () => {
    const id = await text('key create --region eu-north-1');
    expect(await text(`key alias add ${id} north`)).toBe(`alias/north now names the key ${id}.`);
    const both = await json('key alias add north alias/up --region eu-north-1');
    expect(both).toMatchObject({ id, aliases: ['alias/north', 'alias/up'] });
    expect(await failure(`key alias add ${id} up`)).toMatch(/^AlreadyExistsException/);
    expect(await failure('key alias remove north')).toMatch(/^NotFoundException/);
    const left = await json('key alias remove north --region eu-north-1');
    expect(left).toMatchObject({ id, aliases: ['alias/up'], state: 'Enabled' });
  });

  test('is a request of the caller, and refuses a reserved name', async () => {
    const stranger = `key alias add release theirs --as ${OTHER_ROOT}`;
    expect((await run(stranger)).code).toBe(254);
    expect(await failure('key alias add release aws/s3')).toContain('must not begin with aws/');
  });
});

describe('key public-key', () => {
  test('exports PEM or DER, which verifies what the key signed', async () => {
    const [file, der] = [join(home, 'signed'), join(home, 'public.der')];
    await text('key create --usage sign --alias exported');
    writeFileSync(file, 'a message');
    await text(`sign ${file} --key exported -o ${file}.sig`);
    const { stdout: pem } = await run('key public-key exported');
    expect(verify('sha256', readFileSync(file), pem, readFileSync(`${file}.sig`))).toBe(true);
    const key = createPublicKey(pem);
    expect(pem).toBe(key.export({ type: 'spki', format: 'pem' }));
    expect(await text(`key public-key exported -o ${der}`)).toBe('');
    expect(readFileSync(der)).toEqual(key.export({ type: 'spki', format: 'der' }));
    const { publicKey } = await json('key public-key exported --format DER');
    expect(publicKey).toBe(readFileSync(der, 'base64'));
  });

  test('refuses a symmetric key, and DER on a terminal', async () => {
    const id = await text('key create');
    expect(await failure(`key public-key ${id}`)).toContain('so it has no public key');
    const [code, screen] = await onScreen(home, 'key public-key exported --format der');
    expect([code, screen]).toEqual([252, expect.stringContaining('-o FILE')]);
  });
});

test('key show says what the constraints of a grant require', async () => {
  const KeyId = await text('key create');
  const SourceArn = 'arn:aws:s3::123456789012:reports';
  for (const Constraints of [
    { EncryptionContextEquals: { tenant: 'blue', app: 'web' } },
    { EncryptionContextSubset: { tenant: 'red' }, SourceArn },
  ]) {
    const grant = { KeyId, GranteePrincipal: OTHER_ROOT, Operations: ['Decrypt'], Constraints };
    await text(['call', 'CreateGrant', JSON.stringify(grant)]);
  }
  const shown = await text(`key show ${KeyId}`);
  expect(shown).toMatch(/Decrypt +context is (?=.*tenant=blue)(?=.*app=web)/);
  expect(shown).toContain(`context includes tenant=red; source is ${SourceArn}\n`);
});

test('key show names the active HSMs that hold the key, and its grants', async () => {
  const [a, ...others] = await daemon.hsms();
  expect(await text('hsm kill a')).toBe(`${a?.id} is KILLED`);
  const KeyId = await text('key create --alias late');
  const grant = { KeyId, GranteePrincipal: OTHER_ROOT, Operations: ['Decrypt'], Name: 'theirs' };
  await text(['call', 'CreateGrant', JSON.stringify(grant)]);
  const shown = await text('key show late');
  expect(shown).toMatch(new RegExp(` yes +${others.map(({ id }) => id).join(',')}\n`));
  expect(shown).toMatch(/ theirs +arn:aws:iam::444455556666:root +Decrypt +-\n/);
  expect(shown).toContain('"Sid": "Enable IAM User Permissions"');
});

test('completion offers keys with and without alias/', async () => {
  const complete = async (line: string) => (await text(`complete -- ${line}`)).split('\t')[0];
  expect(await complete('key show alias/rel')).toBe('alias/release');
  expect(await complete('sign --key rel')).toBe('release');
});

test('a terminal gets sentences, shortened descriptions and hints', async () => {
  const description = `\u001b[2J${'long '.repeat(40)}`;
  const create = ['key', 'create', '--description', description];
  const aliases = ['x1', 'x2', 'x3'].flatMap((name) => ['--alias', name]);
  const [, created] = await onScreen(home, [...create, ...aliases]);
  expect(created).toMatch(/^Created alias\/x1 \(SYMMETRIC_DEFAULT, encrypt\): arn:aws:kms:\S+\n$/);
  const [[, listed], action] = await Promise.all([
    onScreen(home, 'key list x1'),
    onScreen(home, 'call Encrpyt'),
  ]);
  expect(listed).toMatch(/ alias\/x1,alias\/x2,\+1 .* \\u001b\[2Jlong long …\n$/);
  expect(await text('key list x1')).toContain('alias/x3');
  const hint = 'Hint: Did you mean Encrypt?';
  expect(action).toEqual([254, `Error: Unknown action. (UnknownOperationException)\n${hint}\n`]);
  expect((await run('call Encrpyt')).stderr).toBe(
    '{"error":{"code":"UnknownOperationException","message":"unknown action",' +
      '"hint":"Did you mean Encrypt?"}}\n',
  );
});

describe("a key's settings", () => {
  test('tags and the description are changed and printed', async () => {
    const id = await text('key create');
    expect(await text(`key tag ${id} team=post a=b=c`)).toContain('team=post');
    await text(`key untag ${id} team`);
    expect(await text(`key tag ${id}`)).toBe('a=b=c');
    await text(['key', 'description', id, 'For letters']);
    expect(await text(`key description ${id}`)).toBe('For letters');
  });

  test("AWS's usual policy separates administrators from users", async () => {
    const { aws } = (await daemon.status()).endpoints;
    for (const UserName of ['keeper', 'signer', 'second']) {
      await query(aws, 'iam', 'CreateUser', { UserName });
    }
    const id = await text('key create --usage sign --admin keeper --user signer');
    const may = async (who: string, action: string): Promise<boolean> =>
      (await run(`policy explain --key ${id} --as ${who} --action ${action}`)).code === 0;
    expect([await may('keeper', 'DisableKey'), await may('keeper', 'Sign')]).toEqual([true, false]);
    expect([await may('signer', 'DisableKey'), await may('signer', 'Sign')]).toEqual([false, true]);

    const file = join(home, 'saved-policy.json');
    writeFileSync(file, await text(`key policy ${id}`));
    await text(`key policy ${id} --user second`);
    expect([await may('signer', 'Sign'), await may('second', 'Sign')]).toEqual([true, true]);
    await text(`key policy ${id} --remove signer --remove second`);
    expect([await may('signer', 'Sign'), await may('keeper', 'DisableKey')]).toEqual([false, true]);
    expect(await failure(`key policy ${id} --remove signer`)).toContain('does not name');
    await text(`key policy ${id} ${file}`);
    expect(await may('signer', 'Sign')).toBe(true);
  });

  test('--remove refuses a principal whose name only begins that of another', async () => {
    const { aws } = (await daemon.status()).endpoints;
    for (const UserName of ['app', 'app-worker']) {
      await query(aws, 'iam', 'CreateUser', { UserName });
    }
    const id = await text('key create --user app-worker');
    expect(await failure(`key policy ${id} --remove app`)).toMatch(/does not name \S+user\/app\./);
    await text(`key policy ${id} --user app`);
    expect(await text(`key policy ${id} --remove app`)).toContain('removed');
    expect(await text(`key policy ${id}`)).toContain('user/app-worker');
  });
});

test.each(['policy KEY', 'create --policy', 'import SECRET --spec HMAC_256 --policy'])(
  'key %s names the line of a character that KMS refuses',
  async (command) => {
    const [path, secret] = [join(home, 'dash.json'), join(home, 'dash-secret')];
    writeFileSync(path, `\r\n\r\n${policy('kms:*', { Principal: '*', Sid: 'für – alle' })}`);
    writeFileSync(secret, 'ab'.repeat(32));
    const words = command.replace('KEY', await text('key create')).replace('SECRET', secret);
    expect((await run(`key ${words} ${path}`)).stderr).toMatch(
      /ValidationException[^]*U\+2013 at line 3, column/,
    );
  },
);
