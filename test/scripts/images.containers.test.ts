// @module-tag etcd
// @module-tag python
// @module-tag release
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { KMS } from '@aws-sdk/client-kms';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { buildImages, docker } from '../support/programs/images.js';
import { PACK_TIMEOUT_MS, unpackArchive } from '../support/programs/release-files.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { KeyspanClient } from '../../src/client/client.js';

const ID = '11111111-2222-3333-4444-555555555555';

let release: Awaited<ReturnType<typeof buildImages>>;
beforeAll(async () => {
  release = await buildImages();
}, 2 * PACK_TIMEOUT_MS);

/** @param files are mounted at their paths, and are not executable */
async function start(words: string, files: Readonly<Record<string, string>> = {}) {
  const folder = temporaryDirectory();
  const mounts = Object.entries(files).flatMap(([path, text]) => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
    return ['-v', `${join(folder, path)}:${path}`];
  });
  const id = await docker('run', '-d', '--health-interval=1s', ...mounts, ...words.split(' '));
  onTestFinished(async () => void (await docker('rm', '-fv', id)));
  const inspect = (field: string) => docker('inspect', '-f', `{{.State.${field}}}`, id);
  const log = (): string => spawnSync('docker', ['logs', id], { encoding: 'utf8' }).output.join('');
  const isHealthy = async () => {
    if ((await inspect('Running')) !== 'true') throw new Error(log());
    return (await inspect('Health.Status')) === 'healthy' || undefined;
  };
  const url = async (port: number) => `http://${await docker('port', id, String(port))}`;
  const kms = async (port: number, region = 'us-east-1', accessKeyId = 'test') => {
    const credentials = { accessKeyId, secretAccessKey: 'made-up' };
    return new KMS({ endpoint: await url(port), region, credentials });
  };
  const healthy = () => eventually(isHealthy, 'the container is healthy');
  return { id, log, inspect, healthy, url, kms };
}

test("the manual's examples work as they say", MANY_STEPS, async () => {
  // the examples use these names, and this test must not remove someone's own container
  expect(await docker('ps', '-aq', '--filter', 'name=^(keyspan|kms)$')).toBe('');
  onTestFinished(() => void spawnSync('docker', ['rm', '-fv', 'keyspan', 'kms']));
  spawnSync('docker', ['build', '-t', 'my-app', '-'], {
    input: 'FROM debian:trixie-slim\nRUN apt-get update && apt-get install -y softhsm2 opensc',
  });
  for (const page of ['docs/guides/containers.md', 'docs/guides/verdicts-without-wrapping.md']) {
    const cwd = join(temporaryDirectory(), 'project');
    // Docker would create it for root, and nobody else could then delete the records
    mkdirSync(join(cwd, 'reports'), { recursive: true });
    unpackArchive(release, join(cwd, 'keyspan'));
    const env = { ...process.env, PATH: `${cwd}/keyspan/bin:${process.env['PATH']}` };
    const run = async (script: string) =>
      (await promisify(execFile)('bash', ['-eu', '-c', script], { cwd, env })).stdout;
    await expectWalkthrough([page], run);
  }
});

test('the example for Compose signs through the PKCS #11 port', MANY_STEPS, async () => {
  const compose = ['compose', '--project-name', 'keyspan-test', '-f', 'container/compose.yaml'];
  onTestFinished(async () => void (await docker(...compose, 'down', '--volumes')));
  await docker(...compose, 'up', '--wait', '--no-build');
  expect(await docker(...compose, 'run', '--rm', '-T', 'signer')).toMatch(/valid/i);
});

test('the ordinary image takes variables, and its health check follows its port', async () => {
  const variables = '-e KEYSPAN_AUTH=any -e KEYSPAN_HSMS=1 -e KEYSPAN_PORT=8080';
  const container = await start(`-p 127.0.0.1::8080 ${variables} keyspan`);
  await container.healthy();
  expect((await (await container.kms(8080)).listKeys()).Keys).toEqual([]);
});

test('through one mapped port, a client keeps encrypting while its HSM is killed', async () => {
  const key = '-e KEYSPAN_ACCESS_KEY_ID=AKIDTEAM -e KEYSPAN_SECRET_ACCESS_KEY=only-for-tests';
  const container = await start(`-p 127.0.0.1::4599 ${key} keyspan`);
  await container.healthy();
  const operate = (line: string) => docker('exec', container.id, 'keyspan', ...line.split(' '));
  const folder = `--out /data/orders --endpoint ${await container.url(4599)}`;
  await operate(`cert issue --principal arn:aws:iam::123456789012:root ${folder}`);
  const clientDir = join(temporaryDirectory(), 'orders');
  await docker('cp', `${container.id}:/data/orders`, clientDir);

  await using client = await KeyspanClient.connect({ clientDir });
  const { KeyId } = await client.kms.createKey();
  const encrypt = () => client.call('Encrypt', { KeyId, Plaintext: Buffer.from('hello') });
  const { hsm } = await encrypt();
  const killed = new AbortController();
  const killing = operate(`hsm kill ${hsm}`).finally(() => killed.abort());
  while (!killed.signal.aborted) await encrypt();
  await killing;
  expect((await encrypt()).hsm).not.toBe(hsm);
});

test('its health check says when nobody can reach the AWS endpoint', async () => {
  const container = await start('keyspan --hsms 1 --auth verify');
  await container.healthy();
  const { stderr } = spawnSync('docker', ['exec', container.id, 'keyspan', 'container', 'health']);
  expect(String(stderr)).toContain('Other machines cannot reach the AWS endpoint');
});

test("LocalStack's hooks run in order, and a restart forgets the rest", MANY_STEPS, async () => {
  const hooks = '/etc/localstack/init';
  const container = await start('-p 127.0.0.1::7002 -e GATEWAY_LISTEN=:7002 keyspan-localstack', {
    [`${hooks}/boot.d/boot.sh`]: 'echo boot',
    [`${hooks}/ready.d/1-wait.sh`]: 'until curl -fs localhost:7002/health; do sleep 1; done',
    [`${hooks}/ready.d/2-fail.sh`]: 'awslocal sqs create-queue --queue-name a',
    [`${hooks}/ready.d/3-key.py`]: `import boto3
boto3.client("kms").create_key(Tags=[{"TagKey": "_custom_id_", "TagValue": "${ID}"}])`,
    [`${hooks}/ready.d/0-below/alias.sh`]: `sleep 1
awslocal kms create-alias --alias-name alias/app --target-key-id ${ID}
env -i /usr/local/bin/keyspan call --home "$KEYSPAN_HOME" ListKeys {}
awslocal s3 mb s3://files && echo x | awslocal s3 cp - s3://files/x --sse aws:kms`,
    [`${hooks}/shutdown.d/last.sh`]: 'awslocal kms list-aliases | grep -c alias/app',
  });
  await container.healthy();
  const init = await (await fetch(`${await container.url(7002)}/_localstack/init/ready`)).json();
  const states = init.scripts.map(({ name, state }) => `${name} ${state}`).join();
  expect(states).toBe(
    '1-wait.sh SUCCESSFUL,2-fail.sh ERROR,3-key.py SUCCESSFUL,alias.sh SUCCESSFUL',
  );
  expect(container.log()).toContain('does not emulate sqs');
  expect(container.log()).toMatch(/hook .*2-fail.sh failed/);
  const report = (...words: string[]) =>
    docker('exec', container.id, 'keyspan', 'report', ...words);
  await expect(report()).rejects.toMatchObject({ code: 1 });

  const kms = await container.kms(7002);
  await kms.encrypt({ KeyId: 'alias/app', Plaintext: Buffer.from('x') });
  expect(JSON.parse(await report('--policy')).Statement).toMatchObject([
    { Action: ['kms:Encrypt'] },
  ]);
  const { KeyId } = (await kms.createKey()).KeyMetadata;
  for (const end of ['stop', 'kill']) {
    await docker(end, container.id);
    await docker('start', container.id);
    await container.healthy();
    const keys = (await (await container.kms(7002)).listKeys()).Keys.map((key) => key.KeyId);
    expect([keys.includes(ID), keys.includes(KeyId)]).toEqual([true, false]);
  }
  expect(container.log()).toMatch(/^2$/m);
});

test("a hook has LocalStack's tools, and the region that it configures", MANY_STEPS, async () => {
  const create = 'kms create-key --query KeyMetadata.Arn --output text';
  const all = `awslocal ${create}; aws ${create}
python3 -c 'import boto3; print(boto3.client("kms").create_key()["KeyMetadata"]["Arn"])'`;
  const container = await start('-e DEFAULT_REGION=eu-north-1 keyspan-localstack', {
    '/etc/localstack/init/ready.d/keys.sh': `openssl verify /etc/ssl/certs/Amazon_Root_CA_1.pem
${all}; aws configure set region eu-west-2; ${all}`,
  });
  await container.healthy();
  const regions = container.log().match(/(?<=^arn:aws:kms:)[^:]+/gm);
  expect(regions).toEqual(['eu-north-1', 'eu-west-2'].flatMap((one) => [one, one, one]));
  expect(container.log()).toContain('.pem: OK');
  // hooks install packages without updating apt's lists first
  await docker('exec', container.id, 'apt-get', 'install', '--simulate', 'busybox');
});

test(
  'the Compose file for two emulators sends only its services to Keyspan',
  MANY_STEPS,
  async () => {
    const file = join(temporaryDirectory(), 'compose.yaml');
    const program = `import boto3
print(boto3.client('kms').create_key()['KeyMetadata']['KeyState'])
print(boto3.client('sqs').meta.endpoint_url)`;
    // the other emulator's image is in a registry, so it is not started
    const app = { image: 'keyspan-localstack', entrypoint: ['python3', '-c', program] };
    const given = readFileSync(packageFile('container/two-emulators.compose.yaml'), 'utf8');
    writeFileSync(file, `${given}  app: { <<: ${JSON.stringify(app)}, environment: *endpoints }`);
    const compose = ['compose', '--project-name', 'keyspan-test', '-f', file];
    onTestFinished(async () => void (await docker(...compose, 'down')));
    await docker(...compose, 'up', '--wait', 'keyspan');
    expect(await docker(...compose, 'run', '--rm', '-T', 'app')).toBe(
      'Enabled\nhttp://localstack:4566',
    );
  },
);

test.each([
  ['-p 127.0.0.1::4566 -e PERSISTENCE=1 keyspan-localstack', 4566],
  ['-p 127.0.0.1::8080 keyspan-local-kms', 8080],
])('%s keeps its keys when it is killed', MANY_STEPS, async (words, port) => {
  const container = await start(words);
  await container.healthy();
  const { KeyId } = (await (await container.kms(port)).createKey()).KeyMetadata;
  const restart = { method: 'POST', body: '{"action": "restart"}' };
  const { status } = await fetch(`${await container.url(port)}/_localstack/health`, restart);
  expect(status).toBe(port === 4566 ? 200 : 501);
  const reset = await fetch(`${await container.url(port)}/moto-api/reset`, { method: 'POST' });
  expect(reset.status).toBe(port === 4566 ? 409 : 501);
  await docker('kill', container.id);
  await docker('start', container.id);
  await container.healthy();
  expect((await (await container.kms(port)).listKeys()).Keys).toMatchObject([{ KeyId }]);
});

test("local-kms's variables decide the ARN, whatever the client says", async () => {
  const variables = '-e PORT=7001 -e KMS_REGION=eu-north-1 -e ACCOUNT_ID=444455556666';
  const container = await start(`-p 127.0.0.1::7001 ${variables} keyspan-local-kms`);
  await container.healthy();
  const kms = await container.kms(7001, 'us-west-2', '000000000000');
  expect((await kms.createKey()).KeyMetadata?.Arn).toContain(':eu-north-1:444455556666:');
  expect(container.log()).toMatch(/^Keyspan .* accepts any credentials/);
  expect(await docker('exec', container.id, 'netstat', '-ltn')).toContain(':7001');
});

test.each(['keyspan', 'keyspan-localstack', 'keyspan-local-kms'])(
  'in %s, node and openssl start',
  async (image) => {
    const script = 'node --version && openssl version';
    const output = await docker('run', '--rm', '--entrypoint', 'sh', image, '-c', script);
    expect(output).toMatch(/^v\d+.*\nOpenSSL 3/);
  },
);

test("health checks work with Alpine's tools, and beside a proxy", async () => {
  const proxy = '-e NODE_USE_ENV_PROXY=1 -e HTTP_PROXY=http://127.0.0.1:9';
  const { id, healthy } = await start(`${proxy} keyspan-local-kms`);
  await healthy();
  const probe = (port: string) => docker('exec', id, 'nc', '-z', '127.0.0.1', port);
  await probe('8080');
  await expect(probe('8081')).rejects.toMatchObject({ code: 1, stderr: '' });
});
