// @module-tag long
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { KMS_ACTIONS } from '../../../src/protocol/aws/kms.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { RecipeFolder } from '../../support/manual/recipes.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { anchorsIn } from '../../support/tidy.js';

const PAGE = 'docs/guides/kms.md';
const page = readFileSync(packageFile(PAGE), 'utf8');
/** The section on S3 needs a newer AWS CLI, so s3.slow.test.ts runs it. */
const sections = (page.match(/^## .*/gm) ?? [])
  .filter((heading) => !heading.includes('S3'))
  .map((heading) => `${PAGE}#${anchorsIn(heading)[0]}`);
// these need the guide's key, which a later section deletes
sections.splice(sections.indexOf(`${PAGE}#nitro-enclaves`), 0, 'test/manual/walkthroughs/kms.md');

const SIGN_TOKEN = readFileSync(packageFile('examples/tools/jwt.mjs'), 'utf8');

describe('KMS from a shell', { tags: 'aws-cli' }, () => {
  let daemon: DaemonFixture;
  let folder: RecipeFolder;
  beforeAll(async () => {
    daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
    folder = new RecipeFolder(daemon.home.root);
    symlinkSync(join(await awsCli(), 'aws'), join(folder.path, 'aws'));
    folder.write('note.txt', 'dear bob\n');
  });
  afterAll(async () => {
    folder?.[Symbol.dispose]();
    await daemon?.[Symbol.asyncDispose]();
  });
  /** The tests' own `aws` always names the endpoint. */
  const run = (script: string): string => folder.run(`eval "$(keyspan env)"\n${script}`);

  test("the page's commands print what it shows, and AWS would refuse none", async () => {
    await expectWalkthrough(sections, (script) => Promise.resolve(folder.run(script)));
    expect(await callOperator(daemon.leader.home, 'LenienciesTake')).toMatchObject({ requests: 0 });
  });

  test("jose verifies the example's JSON Web Token", () => {
    folder.write('token.mjs', SIGN_TOKEN);
    expect(run('node --no-warnings token.mjs')).toBe('bob\n');
  });

  test("decrypt finds the key's region in the file", () => {
    const output = run(`
      keyspan key create --alias far --region eu-west-1 > /dev/null
      keyspan encrypt note.txt --key far --region eu-west-1 -o note.far
      keyspan decrypt note.far`);
    expect(output).toBe('dear bob\n');
  });
});

test("the example's conversion for ES256 handles short and long values of r and s", () => {
  const [source] = /^function toRawSignature[^]*?^}/m.exec(SIGN_TOKEN) ?? [];
  const convert = runInNewContext(`(${source})`, { Buffer }) as (der: Buffer) => Buffer;
  // an integer in DER, and its 32 bytes
  const integers = [
    [`021f${'7f'.repeat(31)}`, `00${'7f'.repeat(31)}`],
    [`0220${'7e'.repeat(32)}`, '7e'.repeat(32)],
    [`022100${'80'.repeat(32)}`, '80'.repeat(32)],
  ];
  for (const [derR, r] of integers) {
    for (const [derS, s] of integers) {
      const body = Buffer.from(derR + derS, 'hex');
      const der = Buffer.concat([Buffer.from([0x30, body.length]), body]);
      expect(convert(der).toString('hex')).toBe(r + s);
    }
  }
});

test('the page has the right number of actions', () => {
  expect(page).toContain(`all ${Object.keys(KMS_ACTIONS).length} actions of the KMS API`);
});
