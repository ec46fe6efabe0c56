import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ClientLog } from '../../../src/cloudhsm-client/bridge/client-log.js';
import { EniTransport } from '../../../src/cloudhsm-client/eni-transport.js';
import { COMPONENT_NAMES, Layout, type Component } from '../../../src/cloudhsm-client/layout.js';
import { runTool } from '../../../src/cloudhsm-client/tools.js';
import { runLine } from '../../../src/cloudhsm-client/cli/program.js';
import { CliSession } from '../../../src/cloudhsm-client/cli/session.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** The tools only read the home's list of addresses, so these tests need no daemon. */
const [A, B] = ['cluster-aaaaaaaaaaa', 'cluster-bbbbbbbbbbb'];
const hsm = (cluster: string, eniIp: string): object => ({
  id: 'hsm-aaaaaaaaaaa',
  cluster,
  account: '123456789012',
  region: 'us-west-2',
  eniIp,
  host: '127.0.0.1',
  port: 1,
});
const server = (hostname: string): object => ({ hostname, port: 2223, enable: true });

let layout: Layout;
let stderr = '';
beforeEach(() => {
  layout = new Layout(temporaryDirectory());
  const write = (name: string, json: object): void => {
    mkdirSync(resolve(layout.path(name), '..'), { recursive: true });
    writeFileSync(layout.path(name), JSON.stringify(json));
  };
  const hsms = [hsm(A, '10.42.0.10'), hsm(A, '10.42.1.10'), hsm(B, '10.42.0.10')];
  write('home/public/hsm-addresses.json', { version: 1, hsms, retired: [] });
  write('etc/keyspan.json', { version: 1, home: layout.path('home'), endpoint: '-', files: {} });
  stderr = '';
  const spy = vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    stderr += String(text);
    return true;
  });
  onTestFinished(() => spy.mockRestore());
});

const run = (line: string, component: Component = 'cli'): Promise<number> =>
  runTool(layout.prefix, `configure-${component}`, line.split(' '));
const read = (component: Component = 'cli') =>
  JSON.parse(readFileSync(layout.config(component), 'utf8'));

test('a repeated option that takes one file is a usage error', async () => {
  expect(await run('-a 10.42.0.10 --hsm-ca-cert old.crt --hsm-ca-cert new.crt')).toBe(2);
  expect(stderr).toMatch(/--hsm-ca-cert takes only one path, but got .*old\.crt and .*new\.crt/);
});

test("writes AWS's file, and keeps what a later call does not mention", async () => {
  await run(
    '-a 10.42.0.10 10.42.1.10 --disable-key-availability-check --log-level debug',
    'pkcs11',
  );
  await run('--hsm-ca-cert ca.crt --enable-certificate-storage --log-rotation never', 'pkcs11');
  expect(read('pkcs11')).toEqual({
    clusters: [
      {
        type: 'hsm1',
        cluster: {
          hsm_ca_file: resolve('ca.crt'),
          servers: [server('10.42.0.10'), server('10.42.1.10')],
          options: { disable_key_availability_check: true, enable_certificate_storage: true },
        },
      },
    ],
    logging: {
      log_type: 'file',
      log_file: layout.path('run/cloudhsm-pkcs11.log'),
      log_level: 'debug',
      log_interval: 'never',
    },
  });
  await run('--enable-key-availability-check', 'pkcs11');
  expect(read('pkcs11').clusters[0].cluster.options.disable_key_availability_check).toBe(false);
  expect([stderr, existsSync(layout.config('cli'))]).toEqual(['', false]);
});

test('keeps the keys that a user added by hand', async () => {
  await run('-a 10.42.0.10');
  const edited = read();
  edited.clusters[0].cluster.remark = 'mine';
  writeFileSync(layout.config('cli'), `\uFEFF${JSON.stringify(edited, null, '\t')}\r\n`);
  await run('-a 10.42.1.10');
  expect(read().clusters[0].cluster).toMatchObject({
    remark: 'mine',
    servers: [server('10.42.1.10')],
  });
});

test("--cluster-id finds the cluster's addresses, and -a alone forgets the cluster", async () => {
  await run(`--cluster-id ${A} --region us-west-2`);
  const servers = [server('10.42.0.10'), server('10.42.1.10')];
  expect(read().clusters[0].cluster).toMatchObject({ cluster_id: A, servers });
  await run('-a 10.42.1.10');
  expect(read().clusters[0].cluster).not.toHaveProperty('cluster_id');
});

test('accepts the type hsm2m, which scripts put into the file', async () => {
  await run('-a 10.42.0.10');
  writeFileSync(layout.config('cli'), JSON.stringify(read()).replace('hsm1', 'hsm2m'));
  expect(await run('--log-rotation weekly')).toBe(0);
  expect(read()).toMatchObject({
    clusters: [{ type: 'hsm2m' }],
    logging: { log_interval: 'weekly' },
  });
});

test('the tools show their version, but a value may begin with -V', async () => {
  const stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => stdout.mockRestore());
  expect(await run('-V', 'pkcs11')).toBe(0);
  expect(String(stdout.mock.lastCall)).toMatch(/^configure-pkcs11 \d\S+ \(Keyspan\)\n$/);
  const answer = (): Promise<undefined> => Promise.resolve(undefined);
  const session = new CliSession(new EniTransport(layout));
  const context = { session, terminal: { secret: answer, question: answer } };
  const cli = (line: string) => runLine(line.split(' '), { context, single: true });
  expect(await cli('--version')).toEqual({ help: expect.stringMatching(/^cloudhsm-cli \d/) });
  await expect(cli('cluster activate --password -Very-secret')).rejects.toThrow('cloudhsm-cli.cfg');
});

test('adds and removes clusters', async () => {
  for (const id of [A, B, B]) await run(`add-cluster --cluster-id ${id}`);
  await run(`--cluster-id ${B} --default-retry-mode off`);
  expect(read().clusters).toMatchObject([
    { cluster: { cluster_id: A } },
    { cluster: { cluster_id: B, options: { default_retry_mode: 'off' } } },
  ]);
  expect(await run('-a 10.42.0.10')).toBe(2);
  for (const id of [A, B]) await run(`remove-cluster --cluster-id ${id}`);
  expect(read().clusters).toMatchObject([{ cluster: { servers: [server('%%HSM_IP_ADDRESS%%')] } }]);
  expect(await run(`add-cluster --cluster-id ${A}`, 'jce')).toBe(2);
});

test.each([
  ['certificate-storage', ['pkcs11']],
  ['ecdh-without-kdf', ['pkcs11', 'jce']],
  ['clear-key-extraction-in-software', ['jce']],
])('%s is a switch of the tools for %j', async (name, components) => {
  const key = `enable_${name.replaceAll('-', '_')}`;
  for (const component of COMPONENT_NAMES) {
    const isOffered = components.includes(component);
    for (const word of ['enable', 'disable']) {
      expect(await run(`--${word}-${name}`, component)).toBe(isOffered ? 0 : 2);
      const options = isOffered ? read(component).clusters[0].cluster.options : {};
      expect(options[key]).toBe(isOffered ? word === 'enable' : undefined);
    }
  }
});

test.each([
  ['-a hsm.example', 'must be an IP address'],
  ['--cluster-id cluster-ccccccccccc', 'There is no cluster cluster-ccccccccccc'],
  [`--cluster-id ${A} --region eu-west-1`, 'with HSMs in eu-west-1'],
  [`--cluster-id ${B} -a 10.42.1.10`, `No HSM of ${B} has the address 10.42.1.10`],
  ['--region us-west-2', 'need --cluster-id'],
  ['--client-cert-hsm-tls-file client.pem', 'go together'],
  ['--enable-key-availability-check --disable-key-availability-check', 'cannot be used with'],
  ['--enable-certificate-storage', 'unknown option'],
  ['--log-level loud', 'Allowed choices'],
  ['update -a 10.42.0.10', 'too many arguments'],
  ['add-cluster', 'needs --cluster-id'],
  [`remove-cluster --cluster-id ${A}`, 'is not configured'],
  [`--log-level debug remove-cluster --cluster-id ${A}`, 'must come after'],
])('refuses %s and writes nothing', async (line, message) => {
  expect(await run(line)).toBe(2);
  expect(stderr).toContain(message);
  expect(existsSync(layout.config('cli'))).toBe(false);
});

test.each([
  '--disable-validate-key-at-init',
  '--server-client-cert-file a --server-client-key-file b',
])('warns that %s has no effect', async (line) => {
  expect(await run(line)).toBe(0);
  expect(stderr).toMatch(/^warning: --\S+ has no effect/);
});

test.each([
  ['"port": 2223', '"port": 443', 'Config key port has invalid value 443'],
  ['"port": 2223', '"port": "2223"', 'it must be one of 2223, 2224, 2225, without quotes'],
  ['"enable": true', '"enable": "true"', 'it must be true or false, without quotes'],
  ['"enable": true', '"enable": "yes"', 'Config key enable has invalid value "yes": it must be'],
  ['"servers"', '"server"', 'servers'],
  ['}', '', 'line'],
])('names the fault in a file where %s became %s', async (before, after, message) => {
  await run('-a 10.42.0.10');
  const damaged = readFileSync(layout.config('cli'), 'utf8').replace(before, after);
  writeFileSync(layout.config('cli'), damaged);
  expect(await run('-a 10.42.1.10')).not.toBe(0);
  expect(stderr).toContain(message);
  expect(readFileSync(layout.config('cli'), 'utf8')).toBe(damaged);
});

test('the log follows its level, type and rotation', () => {
  vi.useFakeTimers({ now: Date.UTC(2030, 0, 2, 3), toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const file = layout.path('log');
  const log = new ClientLog('test', { log_file: file, log_interval: 'hourly' });
  for (const level of ['debug', 'info', 'error'] as const) log.write(level, `a\n${level}`);
  new ClientLog('test', { log_file: file, log_type: 'term' }).write('info', 'shown');
  new ClientLog('test', { log_file: file, log_interval: 'weekly' }).write('info', 'this week');
  expect(readFileSync(`${file}.2029-12-30`, 'utf8')).toContain('this week');
  expect(readFileSync(`${file}.2030-01-02-03`, 'utf8').match(/^\S+ (\w+)/gm)).toEqual([
    '2030-01-02T03:00:00.000Z INFO',
    '2030-01-02T03:00:00.000Z ERROR',
  ]);
  expect(stderr).toMatch(/^.* ERROR .*error\n.* INFO .*shown\n$/);
});
