// @module-tag jq
// @module-tag aws-cli
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parsePolicy } from '../../src/auth/policies/policy-document.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { Installation } from '../support/daemon/installation.js';
import { outputIn } from '../support/programs/installed-project.js';
import { blocks, withoutNpm } from '../support/manual/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

const PAGE = 'docs/guides/external-key-stores.md';

let installation: Installation;
beforeAll(async () => {
  // a busy test machine needs more than the 250 ms that KMS gives a proxy
  const settings = { keyStoreTimeoutMs: 5_000 };
  const ports = ['--port', '0', '--xks-port', '0'];
  installation = await Installation.upWith(settings, ...ports);
});
afterAll(async () => {
  await installation?.[Symbol.asyncDispose]();
});

test("the manual's examples work against the XKS proxy and KMS", async () => {
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: installation.home };
  await expectWalkthrough([PAGE], (written) => {
    const script = written.replace('--xks-port 8443', '--xks-port 0');
    return outputIn(temporaryDirectory(), ['bash', '-euo', 'pipefail', '-c', script], env);
  });
}, 120_000);

test("the manual's policy is valid", () => {
  const [policy = ''] = blocks(PAGE, 'json');
  expect(parsePolicy(policy, 'identity').statements).toHaveLength(2);
});
