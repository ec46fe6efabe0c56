import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { startKeyspan } from '../../src/testing/testing.js';
import { installTool } from '../support/programs/npm-tool.js';

test("the manual's wscat command gets a response", async () => {
  const page = readFileSync(packageFile('docs/reference/websocket.md'), 'utf8');
  const [command] = /^ {4}wscat (?:.*\\\n)*.*/m.exec(page) ?? expect.unreachable();
  const PATH = `${dirname(await installTool('wscat@6.1.0', 'wscat'))}:${process.env['PATH']}`;
  await using keyspan = await startKeyspan({ hsms: 1 });
  // by default, wscat waits only two seconds for the response
  using wscat = spawn('sh', ['-c', `exec ${command} --wait 120`], {
    env: { ...keyspan.env, PATH },
  });
  const [output] = await Promise.race([once(wscat.stdout, 'data'), once(wscat.stderr, 'data')]);
  expect(String(output)).toMatch(/^\{"id":1,"result":\{"Plaintext":/);
});
