// Runs docs/guides/connect-from-another-machine.md across two network namespaces.
// @module-tag linux
// @module-tag network
// @module-tag aws-cli
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectTwoHosts } from '../support/machines/two-hosts.js';
import { blocks } from '../support/manual/manual-examples.js';
import { normalize, outputPattern, readSteps } from '../support/manual/walkthrough.js';
import { currentPython } from '../support/programs/current-python.js';
import { MANY_STEPS } from '../support/step.js';

test("the guide and the reference's Python client work from another host", MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  const [open, issue, ...rest] = readSteps('docs/guides/connect-from-another-machine.md');
  const follow = async ({ commands, output }): Promise<void> => {
    const printed = await (commands.startsWith('# on the server') ? server : client).run(commands);
    if (output) expect(normalize(printed), commands).toMatch(outputPattern(output));
  };
  await follow(open);
  await follow(issue);
  const { CLOUDHSM_PIN } = JSON.parse(await server.run('keyspan env --json'));
  await client.run(`cp -r ../server/orders ../server/invoices .; export PIN='${CLOUDHSM_PIN}'`);

  const [program = ''] = blocks('docs/reference/websocket.md', 'python');
  writeFileSync(join(client.folder, 'hello.py'), program);
  expect(await client.run(`KEYSPAN_CLIENT_DIR=orders ${currentPython()} hello.py`)).toBe('hello\n');

  expect(rest.length).toBeGreaterThan(3);
  for (const step of rest) await follow(step);
  // the daemon sees the real peer through the tunnel
  expect(await server.run('grep Encrypt home/audit/audit.jsonl')).toContain('"10.77.0.2"');
});

test("the README's three lines work from another host", MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  const [up, issue, encrypt] = blocks('README.md', 'bash')[0].split('\n');
  await server.run(`export KEYSPAN_ACCESS_KEY_ID=AKIDTEAM KEYSPAN_SECRET_ACCESS_KEY=only-for-tests
    ${up}
    keyspan aws iam create-user --user-name orders
    keyspan key create --alias orders --user orders
    ${issue}`);
  await client.run(`cp -r ../server/orders .; echo sales > report.pdf; ${encrypt}`);
  const decrypt = 'KEYSPAN_CLIENT_DIR=orders keyspan decrypt report.enc';
  expect(await client.run(decrypt)).toBe('sales\n');
});
