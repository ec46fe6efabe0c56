import { describe, expect, test } from 'vitest';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

async function piped(line: string): Promise<string> {
  const { stdout, stderr } = await quickKeyspan(line.split(' '), { home: '/nonexistent/home' });
  return stdout.toString() + stderr;
}

const listHeadings = (help: string): string[] => help.match(/^\S.*:$/gm) ?? [];

describe('the help', () => {
  test('fits on one screen, and names only commands that exist', async () => {
    const lines = (await piped('--help')).trimEnd().split('\n');
    expect([lines.length <= 23, lines.filter((line) => line.length > 80)]).toEqual([true, []]);
    const names = lines.flatMap((line) => /^ {2}(\S.*?) {2}/.exec(line)?.[1] ?? []);
    expect(names).toEqual(expect.arrayContaining(['check', 'xks check', 'cluster review']));
    for (const name of names)
      expect(await piped(`${name} --help`)).toContain(`Usage: keyspan ${name}`);
  });

  test.each(['--help', '--help --all'])('%s begins by naming the core', async (line) => {
    const [opening = ''] = (await piped(line)).replaceAll(/\s+/g, ' ').split('Usage:');
    expect(opening).toMatch(/core .*clusters?\b.*WebSocket.*S3, EC2 .* exist only to serve/);
  });

  test.each(['run', 'up', 'check', 'drill'])('of %s has only the common options', async (name) => {
    const count = async (line: string) => (await piped(line)).match(/^ {2}-/gm)?.length ?? 0;
    expect(await count(`${name} --help`)).toBeLessThan(name === 'drill' ? 16 : 14);
    expect(await count(`${name} --help --all`)).toBeGreaterThan(25);
    expect(await piped(`help ${name} --all`)).toBe(await piped(`${name} --all --help`));
  });

  test('with --all begins with a first command for each kind of user', async () => {
    const [introduction] = (await piped('--help --all')).split('\nUsage:');
    expect(introduction).toMatch(/run --softhsm [^]*key-store create [^]*cluster review /);
    expect(await piped('hsm --help')).toMatch(/^Usage: keyspan hsm/);
  });

  test('has every command under a heading, with the verbs of each group', async () => {
    const help = await piped('--help --all');
    expect(listHeadings(help)).not.toContain('Commands:');
    expect(help).toMatch(/^Simulation:\n {2}snapshot [^:]*:\s+take,\s+restore,\s+list/m);
    expect(help.split('\n').filter((line) => line.length > 80)).toEqual([]);
  });

  test.each([
    ['up', '-d, --detach'],
    ['run', '--softhsm'],
  ])('of %s groups the options, with the common ones first', async (command, first) => {
    const help = await piped(`${command} --help --all`);
    expect(help).toContain(`\nCommon options:\n  ${first} `);
    expect(listHeadings(help).filter((heading) => /options:/i.test(heading))).toEqual([
      'Common options:',
      'Other options:',
    ]);
  });

  test.each([
    ['pkcs11 config', 'openssl-provider'],
    ['completion', 'fish'],
  ])('of %s lists the choices of its argument', async (name, choice) => {
    expect(await piped(`${name} --help`)).toMatch(new RegExp(`choices:[^)]*"${choice}"`));
  });

  test.each(['run', 'up'])('of %s shows a seed that works', async (name) => {
    const [seed = ''] = /^ {2}keys:[^]*/m.exec(await piped(`${name} --help`)) ?? [];
    expect((await parseSeed(seed)).keys).toHaveLength(2);
  });

  test('is found for a command at any depth, and for a wrong guess', async () => {
    expect(await piped('help key alias add')).toMatch(/^Usage: keyspan key alias add /);
    expect(await piped('help backup restore')).toBe(await piped('backup restore'));
    expect(await piped('help init')).toBe(await piped('init'));
  });

  test('of run, and its completion, leave out the options for several machines', async () => {
    expect(await piped('up --help --all')).toMatch(/^Several machines:\n {2}--store /m);
    expect(await piped('run --help --all')).not.toMatch(/Several machines|--store|--join|--zone/);
    expect(await piped('complete -- run --jo')).toBe('');
  });
});

describe('a wrong guess', () => {
  const listGuesses = (error: string): string[] =>
    /Did you mean (.*?)\? /.exec(error)?.[1]?.match(/(?<=`keyspan )[^`]+/g) ?? [];

  test.each([
    ['init', 'up'],
    ['kill a', 'down', 'hsm kill'],
    ['keys', 'key list'],
    ['slots', 'token list'],
    ['keystore', 'key-store'],
    ['keystore ls', 'key-store list'],
    ['create-custom-key-store', 'key-store create', 'call CreateCustomKeyStore'],
    ['create-alias', 'key alias add', 'call CreateAlias'],
    ['token init', 'token create'],
    ['token unlock', 'token change-pin'],
    ['user passwd', 'user change-password'],
    ['backup restore', 'cluster create --from-backup ID'],
    ['keys create', 'key create'],
    ['list keys', 'key list'],
    ['rm hsm a', 'hsm remove'],
    ['rotate app', 'key rotate'],
    ['create-key', 'key create', 'call CreateKey'],
    ['DescribeKey', 'key show', 'call DescribeKey'],
    ['describe-clusters', 'cluster list'],
    ['generate-datakey', 'call GenerateDataKey'],
    ['kms list-keys', 'aws kms'],
    ['stauts', 'status'],
    ['stat', 'status'],
    ['cluster restore', 'cluster create --from-backup ID'],
    ['key-store update', 'key-store connect', 'aws kms update-custom-key-store'],
    ['snapshot create', 'snapshot take'],
    ['key describe app', 'key show'],
    ['key rm app', 'key delete'],
    ['key encrypt', 'encrypt', 'call Encrypt'],
    ['key create-grant', 'call CreateGrant'],
    ['hsm create', 'hsm add'],
    ['hsm show a', 'hsm list'],
    ['hsm lsit', 'hsm list'],
    ['audit ls', 'audit tail'],
    ['cluster stop', 'down'],
    ['xks list', 'xks credential list'],
    ['xks credential rm', 'xks credential delete'],
  ])('`%s` names %s', async (line, ...meant) => {
    expect(listGuesses(await piped(line))).toEqual(meant);
  });

  test.each([
    ['ls', 'key list'],
    ['rm', 'key delete'],
    ['describe', 'key show'],
  ])('the bare verb `%s` names several, such as %s', async (line, meant) => {
    expect(listGuesses(await piped(line))).toContain(meant);
  });

  test.each([
    ['dance', "error: unknown command 'dance'\n(`keyspan --help --all` lists all commands.)\n"],
    ['load dance', "error: unknown command 'dance'\n(`keyspan load` has: start, stop.)\n"],
  ])('`%s`, which resembles nothing, leads to all commands', async (line, error) => {
    expect(await piped(line)).toBe(error);
  });

  test('a stray word leads to the option that takes it, or to the help', async () => {
    expect(await piped('key create app')).toContain('`keyspan key create --alias NAME`');
    expect(await piped('console open')).toContain('`keyspan console --help`');
  });
});
