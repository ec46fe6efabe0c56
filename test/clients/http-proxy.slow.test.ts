// @module-tag long
// @module-tag aws-cli
// @module-tag python
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, dirname } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsProgram } from '../support/aws/aws-cli.js';
import { useCommands } from '../support/daemon/everyday.js';
import { testedFile, testedNode } from '../support/daemon/tested-copy.js';

const { home } = useCommands();

/** A shell behind a proxy that records requests and, like a company's, cannot reach Keyspan. */
async function openShell() {
  const seen: string[] = [];
  const proxy = createServer((request, response) => {
    seen.push(request.url ?? '');
    response.writeHead(503).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const env = {
    // the machine's own proxy is for package registries
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name))),
    PATH: [process.env['PATH'], dirname(awsProgram())].join(delimiter),
    KEYSPAN_HOME: home,
    AWS_MAX_ATTEMPTS: '1',
    http_proxy: url,
    HTTP_PROXY: url,
    no_proxy: 'localhost,.example.test',
  };
  const keyspan = `keyspan() { '${testedNode()}' '${testedFile('dist/cli/keyspan.cjs')}' "$@"; }`;
  const run = async (script: string): Promise<string> => {
    const args = ['-ec', `${keyspan}\n${script}`];
    return (await promisify(execFile)('bash', args, { env, cwd: packageFile('.') })).stdout;
  };
  return { seen, run };
}

const ENV = 'eval "$(keyspan env)"';
const CURL = 'curl -fsS "$AWS_ENDPOINT_URL/ping"';
const BOTO = `import boto3, os
boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"]).list_keys()`;
const LIBRARY = `const keyspan = await (await import("keyspan/testing")).connectKeyspan();
const { execSync } = await import("node:child_process");
execSync(process.argv[1], { env: { ...process.env, ...keyspan.env } });`;

test.each([
  ['keyspan aws', 'keyspan aws kms list-keys'],
  ['boto3 after env', `${ENV}; python3 -c '${BOTO}'`],
  [
    'curl after env --per-service',
    `eval "$(keyspan env --per-service)"; ${CURL.replace('URL', 'URL_KMS')}`,
  ],
  [
    'curl after env --github',
    `while read -r line; do export "$line"; done < <(keyspan env --github); ${CURL}`,
  ],
  ['curl under run', `keyspan run --hsms 1 -- sh -c '${CURL}'`],
  ["curl with a test's variables", `node --input-type=module -e '${LIBRARY}' '${CURL}'`],
])('%s reaches Keyspan directly', async (_, script) => {
  const { seen, run } = await openShell();
  await run(script);
  expect(seen).toEqual([]);
});

test('requests for other hosts still go to the proxy', async () => {
  const { seen, run } = await openShell();
  await run(`${ENV}; curl -s http://elsewhere.test/`);
  expect(seen).toEqual(['http://elsewhere.test/']);
});

test("env --unset leaves the user's own entries", async () => {
  const { run } = await openShell();
  const left = await run(`${ENV}; ${ENV}; eval "$(keyspan env --unset)"; env | grep -i no_proxy`);
  expect(left).toBe('no_proxy=localhost,.example.test\n');
});

test('doctor names the proxy until it is out of the way', async () => {
  const { run } = await openShell();
  const warning = 'the proxy in http_proxy and HTTP_PROXY';
  expect(await run('keyspan doctor || true')).toContain(warning);
  expect(await run(`${ENV}; keyspan doctor`)).not.toContain(warning);
});
