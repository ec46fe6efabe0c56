import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { warnOfExpiringClients } from '../../../src/cli/installation/upkeep.js';
import { diagnoseClientFolder } from '../../../src/cli/pkcs11/folder-diagnosis.js';
import { hasOwnValidity } from '../../../src/core/client-certificate-format.js';
import { DAY_MS } from '../../../src/core/clock.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

const arnOf = (name: string) => `arn:aws:iam::123456789012:${name}`;

/** @param folder the client folder, if a client runs the command */
async function run(line: string, folder?: string) {
  const options = { home: daemon.home.root, env: { KEYSPAN_CLIENT_DIR: folder } };
  const { code, stdout, stderr } = await quickKeyspan(line.split(' '), options);
  return { code, stdout: stdout.toString(), stderr };
}

async function issue(name: string, ...options: string[]): Promise<string> {
  const folder = join(temporaryDirectory(), 'client');
  const line = [`cert issue --principal ${arnOf(name)} --out ${folder}`, ...options].join(' ');
  expect(await run(line)).toMatchObject({ code: 0 });
  return folder;
}

const readJson = async (line: string) => JSON.parse((await run(`${line} --json`)).stdout);
const readRows = async (line: string) =>
  (await run(line)).stdout
    .trim()
    .split('\n')
    .map((row) => row.split(/ {2,}/));

test('everything that cert list prints is available in JSON', async () => {
  await issue('root', '--kms-only');
  await issue('user/leaver');
  const { principal, revokedAt } = await readJson(
    `cert revoke --principal ${arnOf('user/leaver')}`,
  );

  const certificates = await readJson('cert list');
  const principals = await readJson('cert list --revoked-principals');
  expect(principals).toContainEqual({ principal, revokedAt });
  expect(await readRows('cert list')).toEqual([
    ['SERIAL', 'STATE', 'EXPIRES', 'PRINCIPAL'],
    ...certificates.map((certificate) => [
      certificate.serial,
      certificate.state,
      certificate.notAfter.slice(0, 10),
      certificate.principal +
        (certificate.kmsOnly ? ' (KMS only)' : '') +
        (certificate.principalExists ? '' : ' (deleted, or never in IAM)'),
    ]),
    ...principals.map((revoked) => [
      expect.stringContaining(`${revoked.principal} from before ${revoked.revokedAt}`),
    ]),
  ]);
  expect(await readRows('cert list --revoked-principals')).toEqual([
    ['REVOKED', 'PRINCIPAL'],
    ...principals.map((revoked) => [revoked.revokedAt, revoked.principal]),
  ]);
});

describe("revoking a principal and the home's own certificate", () => {
  test.each([arnOf('user/root'), 'arn:aws:iam::999999999999:root'])(
    'there is no exception for %s',
    async (principal) => {
      const { stdout, stderr } = await run(`cert revoke --principal ${principal}`);
      expect(stdout).toContain(`${principal} works any more.`);
      expect(stderr).not.toContain(daemon.home.clientCertificate);
    },
  );

  test("the root's is named as an exception, with a command that revokes it", async () => {
    const copy = daemon.pems();
    const { stdout, stderr } = await run(`cert revoke --principal ${arnOf('root')}`);
    await (await daemon.client(copy)).close();
    expect(stdout).toContain("works any more, except a home's own.");

    const [, advised] = /`keyspan (cert revoke .*)`/.exec(stderr);
    expect(await run(advised)).toMatchObject({ code: 0 });
    await expect(daemon.client(copy)).rejects.toThrow('has been revoked');
    expect(await run('call ListKeys')).toMatchObject({ code: 0 });
  });

  test('a replacement is backdated, renewable, listed and spared', async () => {
    const revokeRoot = `cert revoke --principal ${arnOf('root')}`;
    for (const line of [revokeRoot, `cert revoke ${daemon.home.clientCertificate}`, revokeRoot]) {
      expect(await run(line)).toMatchObject({ code: 0 });
      await (await daemon.client(daemon.pems())).close();
    }
    // certificates of the same second are listed in any order
    const valid = JSON.parse((await run('cert list --json')).stdout).filter(
      ({ principal, state }) => principal === arnOf('root') && state === 'valid',
    );
    expect(valid).toHaveLength(1);
    const [last] = valid;
    const notBeforeMs = Date.parse(last.notBefore);
    expect(notBeforeMs).toBeLessThan(Date.now() - 2 * DAY_MS);
    expect(hasOwnValidity({ notBeforeMs, notAfterMs: Date.parse(last.notAfter) })).toBe(true);
  });
});

describe('advice keeps the limit of --kms-only', () => {
  test("in AWS's client layout", async () => {
    const folder = await issue('user/orders', '--kms-only');
    const prefix = join(temporaryDirectory(), 'cloudhsm');
    await run(`cloudhsm-client install --prefix ${prefix}`, folder);
    const words = ['--module', join(prefix, 'lib/libcloudhsm_pkcs11.so'), '--list-slots'];
    const refusal = spawnSync('pkcs11-tool', words, { encoding: 'utf8' }).stderr;
    expect(refusal).toContain('reaches only KMS');
    expect(refusal).not.toContain('access key');
  });

  test.each(['call UserList', 'call ListFaults', 'pkcs11 stdio', 'pkcs11 forward --listen unused'])(
    'under the error of %s',
    async (line) => {
      const { stderr } = await run(line, await issue('user/orders', '--kms-only'));
      expect(JSON.parse(stderr).error).toMatchObject({
        message: expect.stringContaining('reaches only KMS'),
        hint: expect.stringContaining('can lock HSM users'),
      });
    },
  );

  test('after a revocation', async () => {
    const folder = await issue('user/orders', '--kms-only');
    await run(`cert revoke ${folder}`);
    const { stderr } = await run('call ListKeys', folder);
    expect(JSON.parse(stderr).error.hint).toContain('--kms-only');
  });

  test.each([
    ['limited', ['--kms-only']],
    ['unlimited', []],
  ])('before the %s certificate expires', async (name, options) => {
    const folder = await issue(`user/${name}`, '--days 1', ...options);
    vi.stubEnv('KEYSPAN_CLIENT_DIR', folder);
    vi.setSystemTime(Date.now() + 0.9 * DAY_MS);
    onTestFinished(() => void vi.useRealTimers().unstubAllEnvs());
    const onServer = (await warnOfExpiringClients(daemon.home))
      .map((finding) => JSON.stringify(finding))
      .find((finding) => finding.includes(`user/${name}`));
    const onClient = JSON.stringify((await diagnoseClientFolder(folder)).at(-1));
    for (const warning of [onServer, onClient]) {
      expect(warning).toContain('expires at');
      expect(warning.includes('--kms-only'), warning).toBe(name === 'limited');
    }
  });
});
