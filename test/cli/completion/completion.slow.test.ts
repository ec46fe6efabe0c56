// @module-tag long
// @module-tag man
// @module-tag shells
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-shells-'));
afterAll(() => rmSync(folder, { recursive: true }));
/** An environment with `keyspan` on the PATH, as after npm has installed it. */
const env = {
  ...process.env,
  KEYSPAN_HOME: join(folder, 'home'),
  PATH: folder + delimiter + process.env['PATH'],
};
beforeAll(() => {
  const program = join(folder, 'keyspan');
  const command = `exec ${process.execPath} ${packageFile('dist/cli/keyspan.cjs')} "$@"`;
  writeFileSync(program, `#!/bin/sh\n${command}\n`);
  chmodSync(program, 0o755);
  writeFileSync(join(folder, 'letter.txt'), 'a');
});

const shell = (name: string, ...args: string[]): string =>
  execFileSync(name, args, { env, cwd: folder, encoding: 'utf8', stdio: 'pipe', timeout: 30_000 });

describe('completion works in a real shell', () => {
  test('bash', () => {
    const complete = (...words: string[]): string[] => {
      const script = `eval "$(keyspan completion bash)"
        COMP_WORDS=(keyspan "$@") COMP_CWORD=$#; _keyspan; printf '%s\\n' "\${COMPREPLY[@]}"`;
      return shell('bash', '-c', script, 'bash', ...words)
        .trim()
        .split('\n');
    };
    expect(complete('hsm', 'pa')).toEqual(['pause']);
    expect(complete('up', '--auth', '')).toEqual(['verify', 'any']);
    expect(complete('up', '--auth', '=', 'a')).toEqual(['any']);
    expect(complete('encrypt', '')).toEqual(['']);
  });

  test('zsh', () => {
    const script = `
      zmodload zsh/zpty
      zpty shell zsh -f -i
      zpty -w shell 'autoload -U compinit; compinit -u -D; eval "$(keyspan completion zsh)"'
      zpty -w shell 'show() { print -r -- "<$BUFFER>" }; zle -N show; bindkey ^X show'
      zpty -w -n shell $'keyspan hsm pa\\t\\C-x'
      zpty -r -m shell text '*<keyspan hsm pause*>*'
      print -r -- "$text"`;
    expect(shell('zsh', '-f', '-c', script)).toContain('<keyspan hsm pause');
  });

  test('fish', () => {
    const complete = (line: string): string[] => {
      const script = `keyspan completion fish | source; complete -C '${line}'`;
      return shell('fish', '--no-config', '-c', script).trim().split('\n');
    };
    expect(complete('keyspan hsm pa')).toEqual([
      'pause\tsuspend an HSM, like a hung machine, until resumed',
    ]);
    expect(complete('keyspan up --auth=a')).toEqual(['--auth=any']);
    expect(complete('keyspan encrypt le')).toEqual(['letter.txt']);
  });
});

test('completes ids from a running installation, and none from a stopped one', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const client = await daemon.client();
  const { result } = await client.call('CreateKey', {});
  const { KeyId = '' } = (result as { KeyMetadata?: { KeyId?: string } }).KeyMetadata ?? {};
  await client.call('CreateAlias', { AliasName: 'alias/letters', TargetKeyId: KeyId });
  const { root: home } = daemon.home;
  const complete = async (...words: string[]): Promise<string> =>
    (await keyspan(['complete', '--', ...words], { home })).stdout.toString();
  const [hsm] = await daemon.hsms();
  expect(await complete('hsm', 'kill', 'hsm-')).toBe(`${hsm?.id}\tACTIVE, ${hsm?.az}\n`);
  expect(await complete('encrypt', '--key', '')).toBe(`alias/letters\t${KeyId}\n${KeyId}\tkey\n`);
  expect(await complete('--home', '/nowhere', 'encrypt', '--key', '')).toBe('');
});

test('the manual page has all commands, and man reads it without a warning', async () => {
  const { stdout } = await keyspan(['man']);
  const page = join(folder, 'keyspan.1');
  writeFileSync(page, stdout);
  const read = spawnSync('man', ['--warnings', '-l', page], {
    env: { ...env, MANWIDTH: '100', LC_ALL: 'C.UTF-8' },
    encoding: 'utf8',
  });
  expect([read.status, read.stderr]).toEqual([0, '']);
  for (const text of ['keyspan hsm pause <id>', '--eni-mode <mode>', 'keyspan audit verify']) {
    expect(read.stdout).toContain(text);
  }
  expect(read.stdout).not.toContain('keyspan complete ');
});
