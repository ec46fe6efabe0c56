// `keyspan ceremony rehearse`, which runs docs/ceremony.sh.
// @module-tag python
// @module-tag aws-cli
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { WEBSOCKET_PORT } from '../../src/protocol/keyspan/client-frames.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { atTerminal } from '../support/daemon/terminal-dialogue.js';

const PASS_PHRASE = 'correct horse\n';

/** openssl's prompts, and what a person types at each. */
const STEPS: [string, string][] = [
  ['Enter PEM pass phrase:', PASS_PHRASE],
  ['Verifying - Enter PEM pass phrase:', PASS_PHRASE],
  ['Enter pass phrase for customerCA.key:', PASS_PHRASE],
  ['Enter pass phrase for customerCA.key:', PASS_PHRASE],
];

/**
 * The fingerprint of the certificate that an ENI presents, verified against only the operator's CA.
 */
function certificateAt(host: string, ca: string): Promise<string> {
  // the certificate names no address, because openssl created it from the CSR
  const options = { host, port: WEBSOCKET_PORT, ca, checkServerIdentity: () => undefined };
  return new Promise((resolve, reject) => {
    const socket = connect(options, () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256 ?? '');
      socket.destroy();
    });
    socket.once('error', reject);
  });
}

/** Runs AWS's own commands with the AWS CLI and openssl, as the documentation shows them. */
test('the documented ceremony results in an active cluster', async () => {
  await using daemon = DaemonFixture.prepare();
  const { home } = daemon;
  await daemon.up({ cluster: false, port: 0 });
  const cwd = temporaryDirectory();
  const words = ['ceremony', 'rehearse', '--folder', cwd];
  const { code, screen } = await atTerminal('dist/cli/keyspan.cjs', words, {
    home: home.root,
    steps: STEPS,
    env: { PATH: `${await awsCli()}:${process.env['PATH']}` },
  });
  const text = screen.replaceAll('\r\n', '\n');
  expect([code, text]).toEqual([0, expect.any(String)]);
  // each command is shown as it is typed
  expect(text).toContain('openssl genrsa -aes256 -out customerCA.key 2048\n');
  const id = /cluster-[2-7a-z]{11}/.exec(text)?.[0] ?? '';
  expect(text.match(new RegExp(`^${id}_HsmCertificate.crt: OK$`, 'gm'))).toHaveLength(2);
  expect(text).toMatch(new RegExp(`^${id}_CustomerHsmCertificate.crt: OK$`, 'm'));
  expect(text).toContain('"State": "INITIALIZE_IN_PROGRESS"');
  expect(text).toContain('"data": "Cluster activation successful"');
  expect(text.trimEnd().endsWith(`# Cluster ${id} is ACTIVE`)).toBe(true);
  const keyIn = (name: string): string => readFileSync(join(cwd, `${id}_${name}.pub`), 'utf8');
  expect(keyIn('HsmCertificate')).toBe(keyIn('ClusterCsr'));
  const { clusters } = await callOperator(home, 'Status');
  // all HSMs of the first cluster were deleted, and the second cluster was created from its backup
  expect(clusters.map(({ state, hsms }) => [state, hsms.length])).toEqual([
    ['ACTIVE', 1],
    ['ACTIVE', 1],
  ]);
  const ca = readFileSync(join(cwd, 'customerCA.crt'), 'utf8');
  const signed = readFileSync(join(cwd, `${id}_CustomerHsmCertificate.crt`), 'utf8');
  // the certificate's private key came from the first HSM, through the backups
  for (const { eniIp } of clusters.flatMap(({ hsms }) => hsms)) {
    expect(await certificateAt(eniIp, ca)).toBe(new X509Certificate(signed).fingerprint256);
  }
}, 120_000);

test('without a terminal, the ceremony asks nothing', async () => {
  await using daemon = DaemonFixture.prepare();
  await daemon.up({ cluster: false, port: 0 });
  const words = ['ceremony', 'rehearse', '--folder', temporaryDirectory()];
  const { code, stdout, stderr } = await keyspan(words, {
    home: daemon.home.root,
    env: { PATH: `${await awsCli()}:${process.env['PATH']}` },
  });
  expect([code, stderr]).toEqual([0, expect.stringContaining('There is no terminal')]);
  expect(stdout.toString()).toMatch(/^# Cluster .* is ACTIVE$/m);
}, 120_000);
