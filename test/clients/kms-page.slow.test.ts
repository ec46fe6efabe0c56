import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { KMS_ACTIONS } from '../../src/protocol/aws/kms.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { blocksByHeading, RecipeFolder } from '../support/manual/recipes.js';
import { outputPattern } from '../support/manual/walkthrough.js';

/** Runs the commands of the KMS page exactly as written. */
const PAGE = 'docs/guides/kms.md';
const blocks = [...blocksByHeading(PAGE, 'sh')];

describe("the page's commands, run in order,", { tags: 'aws-cli' }, () => {
  let outputs: ReadonlyMap<string, string>;
  let daemon: DaemonFixture;
  beforeAll(async () => {
    daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
    using folder = new RecipeFolder(daemon.home.root);
    symlinkSync(join(await awsCli(), 'aws'), join(folder.path, 'aws'));
    folder.write('token.mjs', blocksByHeading(PAGE, 'js').get('Signatures')?.[0] ?? '');
    const script = blocks.map(([heading, own]) => {
      const programs = heading === 'Signatures' ? ['node --no-warnings token.mjs'] : [];
      return [`echo '## ${heading}'`, ...own, ...programs].join('\n');
    });
    const parts = folder.run(script.join('\n')).split(/^## /m);
    outputs = new Map(
      parts.map((part) => [part.slice(0, part.indexOf('\n')), part.slice(part.indexOf('\n') + 1)]),
    );
  });
  afterAll(async () => {
    await daemon?.[Symbol.asyncDispose]();
  });

  test('send nothing that AWS would refuse', async () => {
    expect(await callOperator(daemon.leader.home, 'LenienciesTake')).toMatchObject({ requests: 0 });
  });

  test('encrypt and decrypt', () => {
    const output = outputs.get('KMS');
    expect(output).toBe('dear bob\n');
  });

  test('return plaintext that only an enclave can read', () => {
    expect(outputs.get('Nitro enclaves')).toMatch(/^dear bob$/m);
  });

  test('limit a user to what the policy allows', () => {
    const output = outputs.get('Who may do what');
    expect(output).toMatch(/^dear bob$/m);
    expect(output).toMatch(/\(AccessDeniedException\).* because no identity-based policy allows /);
    expect(output).toMatch(/refused, as it should be\n$/);
  });

  test('explain a decision with the output that the page shows', () => {
    const output = outputs.get('Explaining a decision') ?? '';
    expect(output).toMatch(/^ALLOWED: /m);
    const [, text = ''] = /command ends with:\n\n((?: {4}.*\n|\n)+)/.exec(page()) ?? [];
    const wanted = text.replace(/^ {4}/gm, '').trimEnd().replace(/…$/, '');
    expect(wanted).toMatch(/^DENIED: /m);
    expect(output).toContain(wanted);
  });

  test('fix a denial with the advice that the page shows', () => {
    const [, shown = 'missing'] = /--denied -n 1\n```\n\n```text\n([^`]*)```/.exec(page()) ?? [];
    const output = (outputs.get('Fixing a denial') ?? '').replaceAll(/ +/g, ' ');
    // with several machines, a last column names the one that wrote the record
    const common = output.replace(/ follower$/m, '');
    expect(`${common.trimEnd()}\n`).toMatch(outputPattern(shown));
  });

  test('create and revoke a grant', () => {
    expect(outputs.get('Grants')).toMatch(/^dear bob$[^]*AccessDeniedException[^]*^revoked\n$/m);
  });

  test('create signatures that OpenSSL and jose verify', () => {
    const output = outputs.get('Signatures');
    expect(output).toMatch(
      /^[\da-f-]{36}\nVerified OK\nvalid: RSASSA_PSS_SHA_256 by arn:\S+\nbob\n$/,
    );
  });

  test('import key material', () => {
    expect(outputs.get('Imported key material')).toMatch(/^Enabled\n$/m);
  });

  test('rotate a key, and delete it', () => {
    const output = outputs.get('Deletion, rotation and the clock');
    expect(output).toMatch(/^dear bob$[^]*"PendingDeletion"[^]*^gone for good$/m);
    expect(output).toContain('because the resource does not exist in this Region');
  });
});

const page = (): string => readFileSync(packageFile(PAGE), 'utf8');

test('the page has the right number of actions', () => {
  expect(page()).toContain(`all ${Object.keys(KMS_ACTIONS).length} actions of the API`);
});
