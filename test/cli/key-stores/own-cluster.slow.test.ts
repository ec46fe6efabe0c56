// @module-tag aws-cli
// @module-tag long
import { expect, test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { useCommands } from '../../support/daemon/everyday.js';

const { text, json, failure } = useCommands();

/**
 * Follows the heading of the commands: it omits `keyspan`, uses its own ids, and waits for each.
 */
async function followAsOnAws(commands: readonly string[]): Promise<string> {
  await using daemon = await DaemonFixture.start({ cluster: false, port: 0 });
  const steps = commands.map((command) =>
    command
      .replace(/\bkeyspan /, '')
      .replaceAll(/cluster-[a-z2-7]{11}\b/g, '${CLUSTER}')
      .replaceAll(/cks-\w+/g, '$STORE')
      .replace(
        /^aws \S+ create-cluster .*/,
        'CLUSTER=$$($& --query Cluster.ClusterId --output text)',
      )
      .replace(/^aws kms create-.*/, 'STORE=$$($& --output text)')
      .replace(/.* cluster activate.*/, '$& --password "$$ADMIN_PASSWORD"')
      .replace(/.* (?:create-hsm|connect-custom).*/, '$&; settle'),
  );
  const script = [
    'eval "$(keyspan env)"; unset CLOUDHSM_PIN CLOUDHSM_ROLE',
    'aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }',
    'keyspan cloudhsm-client install --prefix "$PWD/opt"; PATH=$PWD/opt/bin:$PATH',
    'settle() { while keyspan status 2>&1 | grep -E ' +
      '"STARTING|JOINING|CATCHING|CONNECTING|Wait"; do :; done; }',
    'ADMIN_PASSWORD=changeme-please KMSUSER_PASSWORD=kmsPassword1',
    ...steps,
    'keyspan key-store list',
  ].join('\n');
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: daemon.home.root };
  return await outputIn(temporaryDirectory(), ['bash', '-ec', script], env);
}

test('key-store create makes a cluster if none is free, but not for a name in use', async () => {
  const store = await json('key-store create letters --region eu-west-1');
  expect(store).toMatchObject({ state: 'CONNECTED', region: 'eu-west-1' });
  expect(store.commands[0]).toContain('cloudhsmv2 create-cluster');
  await text('key create --key-store letters --alias letters');
  expect(await json('key list')).toMatchObject([{ keyStoreName: 'letters' }]);
  expect(await failure('key-store create letters')).toContain('already exists');
  expect(await json('cluster list')).toHaveLength(2);
  expect(await followAsOnAws(store.commands)).toMatch(/letters +CONNECTED/);
}, 120_000);
