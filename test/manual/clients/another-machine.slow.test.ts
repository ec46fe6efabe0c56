// Runs docs/guides/team-server.md, up to the service, across two network namespaces.
// @module-tag linux
// @module-tag network
// @module-tag aws-cli
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectTwoHosts } from '../../support/machines/two-hosts.js';
import { blocks } from '../../support/manual/manual-examples.js';
import { normalize, outputPattern, readSteps } from '../../support/manual/walkthrough.js';
import { currentPython } from '../../support/programs/current-python.js';
import { MANY_STEPS } from '../../support/step.js';

test("the guide and the reference's Python client work from another host", MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  const follow = async (anchor: string): Promise<void> => {
    for (const { commands, output } of readSteps(`docs/guides/team-server.md#${anchor}`)) {
      const isOnServer = commands.startsWith('# on the server');
      const printed = await (isOnServer ? server : client).run(commands);
      if (output) expect(normalize(printed), commands).toMatch(outputPattern(output));
      const [, issued] = /--out (\w+)/.exec(commands) ?? [];
      if (issued) await client.run(`cp -r ../server/${issued} .`);
    }
  };
  await follow('open-the-server-to-other-machines');
  await follow('issue-a-client-folder');
  const { CLOUDHSM_PIN } = JSON.parse(await server.run('keyspan env --json'));
  await client.run(`export PIN='${CLOUDHSM_PIN}'`);

  const [program = ''] = blocks('docs/reference/websocket.md', 'python');
  writeFileSync(join(client.folder, 'hello.py'), program);
  expect(await client.run(`KEYSPAN_CLIENT_DIR=orders ${currentPython()} hello.py`)).toBe('hello\n');

  await follow('connect-from-another-machine');
  await follow('use-pkcs-11-from-another-machine');
  // AWS's client layout takes the folder too
  const listed = await client.run(`keyspan cloudhsm-client install --prefix "$PWD/cloudhsm"
    pkcs11-tool --module cloudhsm/lib/libcloudhsm_pkcs11.so --login --pin "$PIN" --list-objects`);
  expect(listed).toMatch(/label: +invoices/);

  await follow('revoke-a-certificate');
  await expect(client.run('KEYSPAN_CLIENT_DIR=orders keyspan decrypt report.enc')).rejects.toThrow(
    /The client certificate .* has been revoked/,
  );
  // the daemon sees the real peer through the tunnel
  expect(await server.run('grep Encrypt home/audit/audit.jsonl')).toContain('"10.77.0.2"');
});
