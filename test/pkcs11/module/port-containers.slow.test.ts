// The PKCS #11 port as containers use it: from other namespaces, and across restarts.
// @module-tag long
// @module-tag bwrap
// @module-tag musl
// @module-tag network
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { callOperator } from '../../../src/installation/operator-client.js';
import { provideArtifact } from '../../../src/native-files/lookup.js';
import { packageFile } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { MODULE_SOURCES, ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';
import { SECRET } from '../../support/pkcs11/p11-port.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

type Variables = Record<string, string>;

const programs = new ModulePrograms();
const read = (name: string): string => readFileSync(packageFile(`container/${name}`), 'utf8');

beforeAll(() => Promise.all([provideArtifact('module'), provideArtifact('muslModule')]), 120_000);
afterAll(() => programs[Symbol.dispose]());

interface Example {
  readonly options: readonly string[];
  readonly seed: string;
  readonly server: Variables;
  readonly application: Variables;
}

function readCompose(): Example {
  const { services } = parse(read('compose.yaml')) as {
    services: { keyspan: { command: string[] }; signer: { environment: Variables } };
  };
  const { keyspan: server, signer } = services;
  const seed = read('signer/seed.yaml');
  return { options: server.command, seed, server: {}, application: signer.environment };
}

function readKubernetes(): Example {
  const documents = parseAllDocuments(read('kubernetes.yaml'));
  const find = (kind: string, ...path: (string | number)[]): unknown => {
    const document = documents.find((one) => one.get('kind') === kind);
    return JSON.parse(JSON.stringify(document?.getIn(path)));
  };
  const container = ['spec', 'template', 'spec', 'containers', 0];
  const server = find('Secret', 'stringData') as Variables;
  const variables = find('Job', ...container, 'env') as {
    name: string;
    value?: string;
    valueFrom?: { secretKeyRef: { key: string } };
  }[];
  const values = variables.map(({ name, value, valueFrom }) => [
    name,
    value ?? server[valueFrom?.secretKeyRef.key ?? ''],
  ]);
  return {
    options: find('StatefulSet', ...container, 'args') as string[],
    seed: find('ConfigMap', 'data', 'seed.yaml') as string,
    server,
    application: Object.fromEntries(values) as Variables,
  };
}

/**
 * Runs Keyspan and an application in two new network namespaces that a cable joins. The application
 * sees the system's libraries, a few programs and /app, but not Node.js, the home or the package.
 */
const TWO_CONTAINERS = `
  set -eu
  unshare --net sleep 600 & other=$!
  while [ "$(readlink /proc/$other/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
  ip link add hsm type veth peer name app netns $other
  connect='ip address add 10.7.0.$1/24 dev $0; ip address add fd07::$1/64 dev $0 nodad
    ip link set $0 up; ip link set lo up'
  sh -ec "$connect" hsm 1
  nsenter -t $other -n sh -ec "$connect" app 2
  "$NODE" "$KEYSPAN" up --detach --ephemeral --hsms 1 --port 4599 --eni-mode ports \\
    --seed seed.yaml "$@" >/dev/null
  trap '"$NODE" "$KEYSPAN" down >/dev/null' EXIT
  programs=$(for name in sh curl mktemp uname pkcs11-tool; do
    echo --ro-bind "$(command -v $name)" /bin/$name
  done)
  nsenter -t $other -n bwrap --clearenv --setenv PATH /bin --setenv RESOLV_MULTI on \\
    --dev /dev --tmpfs /tmp $programs \\
    --ro-bind /usr/lib /usr/lib --ro-bind /lib /lib --ro-bind-try /lib64 /lib64 \\
    --ro-bind hosts /etc/hosts --ro-bind app /app sh -e /app/start`;

async function runExample(example: Example, bind: string, script: string): Promise<string> {
  const folder = temporaryDirectory();
  cpSync(packageFile('container/signer'), join(folder, 'app'), { recursive: true });
  const driver = [packageFile('test/pkcs11/module/driver.c'), '-I', MODULE_SOURCES];
  execFileSync('musl-gcc', [...driver, '-o', join(folder, 'app/musl-driver')]);
  const exports = Object.entries(example.application).map(
    ([name, value]) => `export ${name}=${value}`,
  );
  const start = [...exports, script];
  writeFileSync(join(folder, 'app/start'), start.join('\n'));
  writeFileSync(join(folder, 'seed.yaml'), example.seed);
  writeFileSync(join(folder, 'hosts'), '10.7.0.2 both\n10.7.0.1 keyspan both\n');
  const namespaces = ['--user', '--map-root-user', '--net', '--mount', '--pid', '--mount-proc'];
  const words = ['unshare', ...namespaces, '--fork', '--kill-child', 'sh', '-c', TWO_CONTAINERS];
  const env = {
    ...example.server,
    PATH: `${process.env['PATH']}:/usr/sbin:/sbin`,
    NODE: process.execPath,
    KEYSPAN: packageFile('dist/cli/keyspan.cjs'),
    KEYSPAN_HOME: join(folder, 'home'),
    HOME: folder,
  };
  const running = new RunningProgram(
    [...words, 'sh', '--bind', bind, ...example.options],
    env,
    folder,
  );
  onTestFinished(() => running.signal('SIGKILL'));
  const { code, output } = await running.ended;
  expect(code, output).toBe(0);
  return output;
}

describe('an application in its own network and mount namespace', () => {
  test("signs as in the Compose example, also if its host's first address is closed", async () => {
    const script = '/app/sign; KEYSPAN_PKCS11_ADDRESS=both:4597 /app/sign';
    const output = await runExample(readCompose(), '0.0.0.0', script);
    expect(output.match(/Signature is valid/g)).toHaveLength(2);
  });

  test('signs as in the Kubernetes example and with musl over IPv6, given the secret', async () => {
    const script = `/app/sign
      curl -fsS -o /tmp/musl.so "$KEYSPAN_URL/public/libkeyspan_pkcs11-musl-$(uname -m).so"
      KEYSPAN_PKCS11_ADDRESS='[fd07::1]:4597' /app/musl-driver /tmp/musl.so threads "$PIN" 0
      ! KEYSPAN_PKCS11_SECRET= /app/sign`;
    const output = await runExample(readKubernetes(), '::', script);
    expect(output.match(/Signature is valid|^signing$/gm)).toHaveLength(2);
    expect(output).toContain('the application has no KEYSPAN_PKCS11_SECRET');
  });
});

describe('over loopback', () => {
  const daemon = DaemonFixture.prepare();
  const { root: home } = daemon.home;
  const secret = { KEYSPAN_PKCS11_SECRET: SECRET };
  const run = (line: string, env: Variables = secret) => keyspan(line.split(' '), { home, env });
  let address: string;
  let application: (scenario: string) => RunningProgram;

  beforeAll(async () => {
    const { code, stderr } = await run('up -d --hsms 1 --port 0 --pkcs11-port 0 --faults');
    expect(code, stderr).toBe(0);
    address = (await callOperator(findHome(home), 'Status')).endpoints.pkcs11Address ?? '';
    const { KEYSPAN_P11_PIN: pin = '' } = await readVariables({});
    const words = [await programs.program('driver'), await programs.sanitizedModule()];
    const env = { ...secret, KEYSPAN_PKCS11_ADDRESS: address };
    application = (scenario) => new RunningProgram([...words, scenario, pin, '0'], env);
  }, 120_000);
  afterAll(async () => {
    await run('down');
    await daemon[Symbol.asyncDispose]();
  });

  const readVariables = async (env: Variables): Promise<Variables> =>
    JSON.parse((await run('pkcs11 env --json', env)).stdout.toString()) as Variables;

  test('an idle connection is probed from both sides, and a restart costs no call', async () => {
    const running = application('pause');
    onTestFinished(() => running.signal('SIGKILL'));
    await running.says('idle');
    const filter = ['-Htno', 'state', 'established', `( src ${address} or dst ${address} )`];
    const findTimers = () => execFileSync('ss', filter, { encoding: 'utf8' }).match(/keepalive/g);
    await expect.poll(findTimers).toHaveLength(2);
    expect(await run('restart')).toMatchObject({ code: 0 });
    running.signal('SIGTERM');
    expect(await running.ended).toEqual({ code: 0, output: 'idle\n' });
  });

  test('a restart does not drop the secret', async () => {
    const { code, stderr } = await run('restart', {});
    expect(code).not.toBe(0);
    expect(stderr).toContain('was started with KEYSPAN_PKCS11_SECRET');
    expect((await run('status')).stdout.toString()).toContain(`pkcs11    ${address}`);
  });

  test('a fault reaches the application, and the trace and the check see its calls', async () => {
    await startCheck(findHome(home), { target: 'cloudhsm' });
    await run('fault add --call C_Sign --error CKR_DEVICE_REMOVED');
    onTestFinished(async () => void (await run('fault clear')));
    expect((await application('fork').ended).output).toContain('is 0x32, not 0x0');
    const { calls } = await callOperator(findHome(home), 'Pkcs11Refusals');
    expect(calls).toContainEqual(
      expect.objectContaining({ function: 'C_Sign', program: 'driver' }),
    );
    expect((await readCheck(findHome(home))).calls).toBeGreaterThan(0);
  });

  test("the variables for local programs clear another installation's address", async () => {
    const variables = await readVariables({ KEYSPAN_PKCS11_ADDRESS: address });
    expect(variables['KEYSPAN_PKCS11_ADDRESS']).toBe('');
  });
});
