import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { Installation } from '../../support/daemon/installation.js';
import { unpackHome } from '../../support/daemon/released-home.js';
import { Machines } from '../../support/machines/machines.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const UP = ['up', '--detach'];

function writeSeed(key: object): string {
  const path = join(temporaryDirectory(), 'seed.json');
  writeFileSync(path, JSON.stringify({ keys: [key] }));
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

test("an old home notes the seed's policy, and follows its next change", async () => {
  await using daemon = unpackHome(join(import.meta.dirname, '../../vectors/home-v1/home.tar.gz'));
  await daemon.up({ port: 0 });
  const { run, seed, read } = usePolicies(daemon.home.root, KEY);
  expect(await run('call', 'ListKeys')).toContain(KEY.id);
  const before = await read();
  await seed('First');
  expect(await read()).toBe(before);
  await seed('Second');
  expect(await read()).toBe('Second');
});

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
