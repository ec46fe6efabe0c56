import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { readSteps } from '../../support/manual/walkthrough.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const STEPS = readSteps('docs/guides/operate-clusters.md#save-and-restore-a-home');

/** Stands in for systemd. */
const SYSTEMCTL = `systemctl() {
  if [ "$1" = stop ]; then kill "$service"; wait "$service"; return; fi
  KEYSPAN_SERVICE=keyspan.service keyspan up --hsms 1 --port 0 &
  service=$!
  until keyspan status | grep 'is READY'; do kill -0 "$service"; sleep 0.2; done
}`;

const forService = (commands: string): string =>
  commands
    .replace('keyspan down', 'systemctl stop keyspan')
    .replace('keyspan restart', 'systemctl start keyspan');

test.each([
  {
    name: 'a lost home',
    start: 'keyspan up --detach --hsms 1 --port 0',
    accident: 'keyspan down; rm -r home',
    steps: STEPS.map(({ commands }) => commands),
  },
  {
    name: "a service's changed home",
    start: `${SYSTEMCTL}\nsystemctl start keyspan`,
    accident: 'keyspan key delete "$key" --days 7',
    steps: STEPS.map(({ commands }) => forService(commands)),
  },
])('the manual restores the KMS keys of $name', MANY_STEPS, async ({ start, accident, steps }) => {
  const folder = temporaryDirectory();
  const [save, restore] = steps;
  const script = [
    "trap 'keyspan down' EXIT",
    start,
    'key=$(keyspan key create)',
    'echo "a saved letter" | keyspan encrypt - --key "$key" -o letter.enc',
    save,
    accident,
    restore,
    'keyspan decrypt letter.enc',
  ].join('\n');
  const env = { ...withoutNpm(), KEYSPAN_HOME: join(folder, 'home') };
  expect(await outputIn(folder, ['bash', '-euc', script], env)).toContain('a saved letter');
  expect(statSync(join(folder, 'keyspan-home.tar.gz')).mode & 0o777).toBe(0o600);
});
