import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { Installation } from '../../support/daemon/installation.js';
import { unpackHome } from '../../support/daemon/released-home.js';
import { Machines } from '../../support/machines/machines.js';
import { editSeed, listSeedFields } from '../../support/aws/seeded-home.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const UP = ['up', '--detach'];

function writeSeed(key: object, more: object = {}): string {
  const path = join(temporaryDirectory(), 'seed.json');
  writeFileSync(path, JSON.stringify({ keys: [key], ...more }));
  return path;
}

function toPolicy(Sid: string): object {
  const statement = { Sid, Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' };
  return { Version: '2012-10-17', Statement: [statement] };
}

/** Runs commands on one home, and names each policy by its statement's id. */
function usePolicies(home: string, key: { readonly id: string }) {
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await keyspan(args, { home });
    expect(code, stderr).toBe(0);
    return stdout.toString();
  };
  return {
    run,
    seed: (name: string) => run(...UP, '--seed', writeSeed({ ...key, policy: toPolicy(name) })),
    read: async () =>
      /Sid\W+(\w+)/.exec(await run('call', 'GetKeyPolicy', JSON.stringify({ KeyId: key.id })))?.[1],
  };
}

const KEY = { id: '1234abcd-12ab-34cd-56ef-1234567890ab' };

test("a restore and a restart keep the record of the seed's policy", MANY_STEPS, async () => {
  await using installation = await Installation.up('--hsms=1', '--port=0');
  const { run, seed, read } = usePolicies(installation.home, KEY);
  await seed('First');
  await run('snapshot', 'take', 'first');
  await seed('Second');
  expect(await read()).toBe('Second');
  await run('snapshot', 'restore', 'first');
  expect(await read()).toBe('First');
  await run('restart');
  await seed('Second');
  expect(await read()).toBe('Second');
});

test.each(['home-v1', 'home-0.16.0'])(
  '%s names what differs, until it is told to follow',
  async (name) => {
    const vectors = join(import.meta.dirname, '../../vectors');
    await using daemon = unpackHome(join(vectors, name, 'home.tar.gz'));
    await daemon.up({ port: 0 });
    const home = daemon.home.root;
    const { run } = usePolicies(home, KEY);
    const key = { ...KEY, enabled: false };
    const describe = () => run('call', 'DescribeKey', '{"KeyId":"alias/seeded"}');
    const apply = async (more?: object): Promise<string> =>
      (await keyspan([...UP, '--seed', writeSeed(key, more)], { home })).stderr;
    const warning =
      /differs from the seed in: enabled, aliases.alias\/seeded.*\n.*unrecorded: overwrite/;
    expect(await apply()).toMatch(warning);
    expect(await apply()).toMatch(warning);
    expect(await describe()).toContain('"KeyState": "Enabled"');
    expect(await apply({ unrecorded: 'overwrite' })).toContain(
      `The seed has changed key/${KEY.id}`,
    );
    expect(await run('call', 'DescribeKey', JSON.stringify({ KeyId: KEY.id }))).toContain(
      'Disabled',
    );
    expect(await run('call', 'ListAliases')).not.toContain('alias/seeded');
    expect(await apply()).not.toMatch(/differs|has changed/);
  },
);

test("a key of 0.16.0 still follows its seed's policy", async () => {
  await using daemon = unpackHome(
    join(import.meta.dirname, '../../vectors/home-0.16.0/home.tar.gz'),
  );
  await daemon.up({ port: 0 });
  const { seed, read } = usePolicies(daemon.home.root, KEY);
  await seed('First');
  expect(await read()).toBe('First');
});

test('a stored home remembers what its seed gave', MANY_STEPS, async () => {
  const folder = join(import.meta.dirname, '../../vectors/home-seeded');
  await using daemon = unpackHome(join(folder, 'home.tar.gz'));
  await daemon.up({ port: 0, pkcs11Profile: 'softhsm' });
  const seed = JSON.parse(readFileSync(join(folder, 'seed.json'), 'utf8'));
  const apply = async (changed: object): Promise<string> => {
    const path = writeSeed(KEY, changed);
    return (await keyspan([...UP, '--seed', path], { home: daemon.home.root })).stderr;
  };
  expect(await apply(seed)).not.toMatch(/Warning|has changed/);
  expect(await apply(editSeed(seed, 'tokens.0.pin', 'other'))).toContain('pin cannot follow');
  const told = await apply({
    accounts: { '123456789012': { accessKeys: [], users: [{ name: 'alice' }] } },
    buckets: [{ name: 'letters' }],
  });
  const [changes = '', ...warnings] = told.split('Warning');
  expect(warnings).toEqual([expect.stringContaining('until you delete it: token/app\n')]);
  const fields = changes.match(/(?<=[:,] )[a-zA-Z]+(?=[.,\n])/g)?.sort();
  expect(fields?.join(' ')).toBe(
    'accessKeys accessKeys aliases description enabled grants grants tags versioning',
  );
});

/** Each field of a token, with another value, and whether that is refused. */
const TOKEN_ROWS = {
  label: ['other', false],
  pin: ['other-pin', true],
  soPin: ['other-so-pin', true],
} as const;

test(
  "a token's edited PIN is refused, and one that its user changed stays",
  MANY_STEPS,
  async () => {
    await using installation = await Installation.up(
      '--hsms=1',
      '--port=0',
      '--pkcs11-profile=softhsm',
    );
    const token = { label: 'app', pin: 'first-pin', soPin: 'first-so-pin' };
    const apply = (changes: object = {}) =>
      installation.keyspan(...UP, '--seed', writeSeed(KEY, { tokens: [{ ...token, ...changes }] }));
    const fields = Object.keys(TOKEN_ROWS).map((field) => `tokens.0.${field}`);
    expect(
      (await listSeedFields({ tokens: [token] })).filter((path) => path.includes('.')),
    ).toEqual(fields);
    expect(await apply()).toMatchObject({ code: 0 });
    for (const [field, [value, isRefused]] of Object.entries(TOKEN_ROWS)) {
      const { code, stderr } = await apply({ [field]: value });
      const isNamed = stderr.includes(`The field ${field} cannot follow`);
      expect([code !== 0, isNamed], stderr).toEqual([isRefused, isRefused]);
    }
    const change = ['token', 'change-pin', 'app', '--pin', token.pin, '--new-pin', 'other-pin'];
    expect(await installation.keyspan(...change)).toMatchObject({ code: 0 });
    expect(await apply()).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('another PIN'),
    });
    const followed = await apply({ pin: 'other-pin' });
    expect(followed).toMatchObject({ code: 0, stderr: expect.not.stringContaining('Warning') });
  },
);

test('a follower applies a changed policy, and knows its settings', { tags: 'etcd' }, async () => {
  await using machines = await Machines.open();
  const [first, second] = [machines.add('first'), machines.add('second')];
  await first.up(...machines.options(first));
  const options = [...machines.options(second), '--join', await machines.invite(first)];
  await second.up(...options);
  const { run, seed, read } = usePolicies(second.home, KEY);
  await seed('First');
  await run('down');
  // the home remembers the options of several machines
  await run(...UP, '--port', '0');
  await run(...UP, ...options);
  await seed('Second');
  expect(await read()).toBe('Second');
  // replacing all of these takes more writes than etcd allows in one commit
  for (const prefix of ['old', 'new']) {
    const grantee = 'arn:aws:iam::123456789012:root';
    const names = Array.from({ length: 40 }, (_, at) => `${prefix}${at}`);
    const grants = names.map((name) => ({ name, grantee, operations: ['Decrypt'] }));
    await run(...UP, '--seed', writeSeed({ ...KEY, aliases: names, grants }));
    const listed = await run('call', 'ListGrants', JSON.stringify({ KeyId: KEY.id }));
    expect(listed.match(/(?<="Name": ")\w+/g)?.sort()).toEqual(names.sort());
  }
});

test('a home that has the key of a mistyped secret still starts', async () => {
  const key = { ...KEY, keySpec: 'HMAC_256', keyUsage: 'GENERATE_VERIFY_MAC' };
  const material = '0001020304050607O8090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f';
  const mistyped = writeSeed({ ...key, material });
  await using installation = await Installation.up('--hsms=1', '--port=0');
  const { code, stderr } = await installation.keyspan(...UP, '--seed', mistyped);
  expect([code, stderr]).toEqual([
    254,
    expect.stringContaining('keys[0]: The material is refused'),
  ]);

  const { run } = usePolicies(installation.home, KEY);
  const hex = Buffer.from(material, 'base64').toString('hex');
  await run(...UP, '--seed', writeSeed({ ...key, material: hex }));
  await run('restart', '--seed', mistyped);
});
