// Debian's AWS CLI and boto3 ignore AWS_ENDPOINT_URL, so an example that relies on it would reach
// the real AWS. The other tests of the manual cannot notice, because their `aws` adds the endpoint.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CA_OPTIONS } from '../../src/protocol/setup/next-step.js';
import { packageFile } from '../../src/core/package-file.js';
import { readFiles } from '../support/tidy.js';

const files = [
  ...readFiles(packageFile('.').replace(/\/$/, ''), ['docs', 'examples', 'container']),
  { path: 'README.md', text: readFileSync(packageFile('README.md'), 'utf8') },
];

const CALL = /(?<![\w-]|keyspan )aws (?:cloudhsmv2|cloudtrail|ec2|iam|kms|logs|s3|s3api|sts) /;
/** It must fail without the variable, because the AWS CLI takes an empty URL for none. */
const WRAPPER =
  /aws\(\) \{ (?:keyspan aws |command aws --endpoint-url "\$\{AWS_ENDPOINT_URL:\?\}")/;
/** These start the program itself, and not the shell's function. */
const BYPASS = new RegExp(`(?:\\b(?:xargs|env|sudo|timeout|sh -c)\\b[^|;\\n]*| -- )${CALL.source}`);

/** These are meant for the real AWS, so they must work without the variable. */
const isForRealClusters = (path: string): boolean =>
  /^docs\/(compare-clusters\.sh|key-store-runbook\.sh|runbook\/)/.test(path);

/** Joins a script with the parts that it loads. */
function readScript(name: string, isPart: (path: string) => boolean): string {
  const parts = files.filter(({ path }) => path.startsWith('docs/runbook/') && isPart(path));
  const script = files.filter(({ path }) => path === `docs/${name}`);
  return [...script, ...parts].map(({ text }) => text).join('');
}

test('the script for real clusters names the endpoint whenever the variable is set', () => {
  const text = readScript('compare-clusters.sh', (path) => /compare-|answers/.test(path));
  expect(text.match(/^ *(?:attempt |command |timeout .*)?aws .*/gm)).toEqual([
    expect.stringContaining('${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"}'),
  ]);
});

test('so does the runbook, whose calls all go through one function', () => {
  const text = readScript('key-store-runbook.sh', (path) => !path.includes('compare-'));
  expect(text.slice(0, text.search(CALL))).toMatch(
    /^aws\(\) \{ command aws .* \$\{AWS_ENDPOINT_URL:\+--endpoint-url "\$AWS_ENDPOINT_URL"\}; \}$/m,
  );
  expect(text.match(/command aws /g)).toHaveLength(1);
  expect(text).not.toMatch(BYPASS);
});

test('every page that calls aws first makes it name the endpoint', () => {
  const calling = files.filter(({ path, text }) => !isForRealClusters(path) && CALL.test(text));
  expect(calling.length).toBeGreaterThan(5);
  const unsafe = calling.filter(
    ({ text }) => !WRAPPER.test(text.slice(0, text.search(CALL))) || BYPASS.test(text),
  );
  expect(unsafe.map(({ path }) => path)).toEqual([]);
});

test('every client of boto3 is given the endpoint', () => {
  const calls = files.flatMap(({ text }) => text.match(/boto3\.(?:client|resource)\([^)]*/g) ?? []);
  expect(calls).not.toEqual([]);
  expect(calls.filter((call) => !call.includes('endpoint_url='))).toEqual([]);
});

/** The commands of the manual and the examples that match, with their continuation lines joined. */
const findCommands = (pattern: RegExp): string[] =>
  files
    .flatMap(({ text }) => text.replaceAll(/\\\n */g, '').split('\n'))
    .filter((command) => pattern.test(command));

test('every cluster of hsm2m.medium is created with a mode', () => {
  const commands = findCommands(/create-cluster .*hsm2m/);
  expect(commands).not.toEqual([]);
  expect(commands.filter((command) => !command.includes(' --mode '))).toEqual([]);
});

test("so is every cluster in Terraform's files", () => {
  const pattern = /resource "aws_cloudhsm_v2_cluster" [^]*?\n\}/g;
  const resources = files.flatMap(({ text }) => text.match(pattern) ?? []);
  expect(resources).not.toEqual([]);
  expect(resources.filter((resource) => !/^ +mode += /m.test(resource))).toEqual([]);
});

test('every CA is created as keyspan status advises', () => {
  const commands = findCommands(/openssl req .*-x509 .*-out \S*ca\.crt/i);
  expect(commands).not.toEqual([]);
  expect(commands.filter((command) => !command.includes(CA_OPTIONS))).toEqual([]);
});
