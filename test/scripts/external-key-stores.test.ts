import { afterAll, beforeAll, expect, test } from 'vitest';
import { parsePolicy } from '../../src/iam/policies/policy-document.js';
import { awsCli } from '../support/aws-cli.js';
import { Installation } from '../support/installation.js';
import { blocks, withoutNpm } from '../support/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PAGE = 'docs/external-key-stores.md';

let installation: Installation;
beforeAll(async () => {
  // a busy test machine needs more than the 250 ms that KMS gives a proxy
  const settings = { keyStoreTimeoutMs: 5_000 };
  const ports = ['--port', '0', '--xks-port', '0'];
  installation = await Installation.upWith(settings, '--hsms', '2', ...ports);
});
afterAll(async () => {
  await installation?.[Symbol.asyncDispose]();
});

test("the manual's examples work against the XKS proxy and KMS", async () => {
  const scripts = blocks(PAGE, 'sh').filter((one) => one.includes('xks'));
  expect(scripts).toHaveLength(3);
  const enter = `cd ${temporaryDirectory()}; eval "$(npx keyspan env)"`;
  const PATH = `${await awsCli()}:${withoutNpm().PATH}`;
  const { stdout } = await installation.shell([enter, ...scripts].join('\necho\n'), { PATH });
  const lines = stdout.trim().split('\n');
  const health = JSON.parse(lines.find((line) => line.startsWith('{"xksProxy')) ?? '') as object;
  expect(health).toMatchObject({
    ekmFleetDetails: [{ healthStatus: 'ACTIVE' }, { healthStatus: 'ACTIVE' }],
  });
  expect(lines.at(-1)).toBe('the same');
});

test("the manual's policy is valid", () => {
  const [policy = ''] = blocks(PAGE, 'json');
  expect(parsePolicy(policy, 'identity').statements).toHaveLength(2);
});
