// The service guide's upgrade and rollback, with real daemons. The machine's folders are under a
// temporary one, a script stands in for systemd, and each release is today's build with a label.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { readSteps } from '../../support/manual/walkthrough.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [UPGRADE, ROLLBACK] = readSteps('docs/guides/team-server.md#upgrade-the-service');
const UNIT = 'examples/systemd/keyspan.service';

/** The release labelled `broken` does not start. */
const SYSTEMCTL = `systemctl() {
  case $1 in
    is-active) keyspan status ;;
    stop) keyspan down ;;
    start) ! grep broken /opt/keyspan/${UNIT} && keyspan up --detach --hsms 1 --port 0 ;;
  esac
}`;

function packArchive(label: string): string {
  const folder = temporaryDirectory();
  const unit = join(folder, 'keyspan', UNIT);
  mkdirSync(dirname(unit), { recursive: true });
  writeFileSync(unit, label);
  execFileSync('tar', ['-czf', 'keyspan.tar.gz', 'keyspan'], { cwd: folder });
  return join(folder, 'keyspan.tar.gz');
}

test('a rollback returns to the state before the last upgrade', MANY_STEPS, async () => {
  const root = temporaryDirectory();
  const home = join(root, 'var/lib/keyspan');
  const env = { ...withoutNpm(), KEYSPAN_HOME: home };
  /** As in a terminal, a failed command does not end the shell. Resolves to the last exit code. */
  const paste = async (commands: string, archive = ''): Promise<number> => {
    const script = `${SYSTEMCTL}\n${commands}\necho $? > exit-code`;
    const moved = script.replaceAll(/\/(?:opt|var|etc)\//g, `${root}$&`);
    await outputIn(root, ['bash', '-c', moved], { ...env, ARCHIVE: archive });
    return Number(readFileSync(join(root, 'exit-code'), 'utf8'));
  };
  const run = async (line: string) =>
    String((await quickKeyspan(line.split(' '), { home })).stdout);
  const readReleases = () =>
    [`opt/keyspan/${UNIT}`, 'etc/systemd/system/keyspan.service'].map((path) =>
      readFileSync(join(root, path), 'utf8'),
    );
  const listAliases = async () => (await run('key list')).match(/under-\w+/g)?.sort();
  onTestFinished(async () => void (await run('down')));

  await step('the first release runs', async () => {
    const install = `mkdir -p /opt/keyspan /var/lib/ /etc/systemd/system &&
      tar -xzf "$ARCHIVE" -C /opt/keyspan --strip-components 1 && systemctl start keyspan`;
    expect(await paste(install, packArchive('first'))).toBe(0);
    await run('key create --alias under-first');
  });

  await step('two upgrades in a row keep the keys', async () => {
    for (const label of ['second', 'third']) {
      expect(await paste(UPGRADE.commands, packArchive(label))).toBe(0);
      expect(readReleases()).toEqual([label, label]);
      await run(`key create --alias under-${label}`);
    }
    expect(await listAliases()).toEqual(['under-first', 'under-second', 'under-third']);
    expect(readFileSync(join(root, 'opt/keyspan.previous', UNIT), 'utf8')).toBe('second');
    expect(readdirSync(`${home}.previous`)).not.toContain('keyspan');
  });

  await step('a missing archive changes nothing', async () => {
    expect(await paste(UPGRADE.commands, join(root, 'missing.tar.gz'))).not.toBe(0);
    expect(readReleases()).toEqual(['third', 'third']);
    expect(await listAliases()).toHaveLength(3);
  });

  await step('the rollback undoes only the second upgrade, and only once', async () => {
    expect(await paste(ROLLBACK.commands)).toBe(0);
    expect(await paste(ROLLBACK.commands)).not.toBe(0);
    expect(readReleases()).toEqual(['second', 'second']);
    expect(await listAliases()).toEqual(['under-first', 'under-second']);
    expect(await run(`encrypt ${root}/exit-code --key under-second`)).not.toBe('');
  });

  await step('repeating a failed upgrade keeps the copies that work', async () => {
    const archive = packArchive('broken');
    expect(await paste(UPGRADE.commands, archive)).not.toBe(0);
    expect(await paste(UPGRADE.commands, archive)).not.toBe(0);
    expect(await paste(ROLLBACK.commands)).toBe(0);
    expect(readReleases()).toEqual(['second', 'second']);
    expect(await listAliases()).toEqual(['under-first', 'under-second']);
  });
});
