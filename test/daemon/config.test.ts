import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readConfig, type DaemonConfig } from '../../src/daemon/config.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** Reads the configuration of a home with this keyspan.yaml. */
function read(yaml: string | undefined, ...args: string[]): Promise<DaemonConfig> {
  const home = temporaryDirectory();
  if (yaml !== undefined) writeFileSync(join(home, 'keyspan.yaml'), yaml);
  return readConfig(['--home', home, ...args]);
}

const refused = async (yaml: string | undefined, ...args: string[]): Promise<string> => {
  const error = await read(yaml, ...args).then(
    () => expect.unreachable('it was read'),
    (reason: unknown) => reason as { code: string; message: string },
  );
  return `${error.code}: ${error.message}`;
};

describe('the configuration', () => {
  test('has defaults', async () => {
    expect(await read(undefined)).toMatchObject({
      hsms: 3,
      hsmsGiven: false,
      pkcs11ProfileGiven: false,
      ephemeral: false,
      region: 'us-east-1',
      account: '123456789012',
      bind: '127.0.0.1',
      startTimeoutSeconds: 600,
    });
    expect(await read('')).toMatchObject({ hsms: 3 });
    expect(await read('# nothing\n')).toMatchObject({ hsms: 3 });
  });

  test("prefers the home's file to the defaults", async () => {
    const yaml = "hsms: 2\nregion: eu-west-1\naccount: '000000000007'\neniMode: ports\n";
    expect(await read(yaml)).toMatchObject({
      hsms: 2,
      hsmsGiven: true,
      region: 'eu-west-1',
      account: '000000000007',
      eniMode: 'ports',
    });
  });

  test("has CloudHSM's settings", async () => {
    expect(await read(undefined)).toMatchObject({
      ownCluster: true,
      timeScale: 0,
      requireWaits: false,
      clustersPerRegion: 4,
      hsmsPerRegion: 6,
      allowHsm1: false,
    });
    const yaml = 'timeScale: 0.5\nclustersPerRegion: 12\nhsmsPerRegion: 28\nallowHsm1: true\n';
    expect(await read(yaml, '--no-cluster', '--time-scale', '0.01')).toMatchObject({
      ownCluster: false,
      timeScale: 0.01,
      clustersPerRegion: 12,
      hsmsPerRegion: 28,
      allowHsm1: true,
    });
    expect(await refused('timeScale: 0.5\nrequireWaits: true\n')).toContain('cannot be combined');
    expect(await refused('timeScale: 2\n')).toBe(
      'KeyspanConfig: The setting timeScale must be a number from 0 to 1.',
    );
  });

  test("imitates AWS's delays and quotas in KMS only on request", async () => {
    expect(await read(undefined)).toMatchObject({ kms: {}, trustServiceHeader: false });
    const yaml =
      'trustServiceHeader: true\nkms:\n  consistencyDelayMs: 2000\n  requestQuotas: true\n';
    expect(await read(yaml)).toMatchObject({
      kms: { consistencyDelayMs: 2_000, requestQuotas: true },
      trustServiceHeader: true,
    });
    expect(await read('kms:\n  requestQuotas: { Decrypt: 0.5 }\n')).toMatchObject({
      kms: { requestQuotas: { Decrypt: 0.5 } },
    });
    expect(await refused('kms:\n  requestQuotas: { ListBuckets: 1 }\n')).toBe(
      'KeyspanConfig: The setting kms.requestQuotas must be true, or KMS actions with ' +
        'their requests per second.',
    );
    expect(await refused('kms:\n  consistencyDelayMs: -1\n')).toMatch(/kms\.consistencyDelayMs/);
    expect(await refused('kms:\n  delay: 1\n')).toMatch(/^KeyspanConfig: The setting kms/);
  });

  test('can require that principals in key policies exist', async () => {
    expect((await read(undefined)).checkPrincipals).toBe(false);
    const yaml = 'checkPrincipals: true\nkms:\n  consistencyDelayMs: 7\n';
    expect(await read(yaml)).toMatchObject({ checkPrincipals: true });
    expect(await read('', '--check-principals')).toMatchObject({ checkPrincipals: true });
    expect(await refused('checkPrincipals: maybe\n')).toMatch(/^KeyspanConfig: .*checkPrincipals/);
  });

  test("has the AWS endpoint's port and access key", async () => {
    const yaml = 'port: 4600\naccessKeyId: AKIDEXAMPLE\nsecretAccessKey: geheim\n';
    const config = await read(yaml);
    expect(config).toMatchObject({
      port: 4600,
      accessKey: { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: 'geheim' },
    });
    expect(config).not.toHaveProperty('secretAccessKey');
    expect(await read(yaml, '--port', '0')).toMatchObject({ port: 0 });
    const neither = await read('');
    expect([neither.port, neither.accessKey]).toEqual([undefined, undefined]);
  });

  test('is read as people type it', async () => {
    const kms = "kms: { consistencyDelayMs: '5', requestQuotas: { Decrypt: '3' } }";
    const yaml = `account: 111122223333\nallowHsm1: 'true'\nseed: ~/seed.yaml\n${kms}`;
    expect(await read(yaml)).toMatchObject({
      account: '111122223333',
      allowHsm1: true,
      seed: join(homedir(), 'seed.yaml'),
      kms: { consistencyDelayMs: 5, requestQuotas: { Decrypt: 3 } },
    });
  });

  test('prefers the command line to the file', async () => {
    const config = await read('hsms: 2\nregion: eu-west-1\n', '--hsms', '5', '--ephemeral');
    expect(config).toMatchObject({ hsms: 5, region: 'eu-west-1', ephemeral: true });
    expect(await read(undefined, '--start-timeout', '7')).toMatchObject({ startTimeoutSeconds: 7 });
  });
});

describe('an error names the setting', () => {
  test.each([
    ['hsms: 0', /^KeyspanConfig: .*\bhsms\b/],
    ['hsms: 29', /^KeyspanConfig: .*\bhsms\b/],
    ['hsms: two', /^KeyspanConfig: .*\bhsms\b/],
    ['hsms: 1.5', /^KeyspanConfig: .*\bhsms\b/],
    ['region: nowhere', /^KeyspanConfig: .*\bregion\b.*must be a region/],
    ['account: 012345678901', /^KeyspanConfig: .*\baccount\b/],
    ["account: '12'", /^KeyspanConfig: .*\baccount\b.*twelve digits/],
    ['eniMode: magic', /^KeyspanConfig: .*\beniMode\b/],
    ['port: 65536', /^KeyspanConfig: .*\bport\b/],
    ['accessKeyId: AKID', /^KeyspanConfig: .*secretAccessKey are only valid together\.$/],
    ['secretAccessKey: x', /^KeyspanConfig: .*only valid together\.$/],
    ['accessKeyId: a b\nsecretAccessKey: x', /^KeyspanConfig: .*\baccessKeyId\b/],
    ['accessKeyId: abc\nsecretAccessKey: a b', /^KeyspanConfig: .*\bsecretAccessKey\b.*visible/],
    ['faults: true', /^KeyspanConfig: Unknown setting faults\. --faults .* command line\.$/],
    ['hsm: 3', /^KeyspanConfig: Unknown setting hsm\. Did you mean hsms\?$/],
    ['metrics: 9464', /Did you mean metricsPort\?$/],
    ['AWS_ACCESS_KEY_ID: abc', /Did you mean accessKeyId\?$/],
    ['colour: red', /Unknown setting colour\. .*configuration\.md lists the settings\.$/],
    ['kms: { requestQuota: true }', /kms\.requestQuota is unknown; did you mean requestQuotas\?$/],
    ['- 1\n- 2\n', /^KeyspanConfig: .*keyspan\.yaml must contain settings/],
    ['kms:\n  requestQuotas:\u00a0true', /line 2, column 17: a no-break space/],
    ['just words', /^KeyspanConfig: .*keyspan\.yaml/],
    ['hsms: [1', /^KeyspanConfig: .*keyspan\.yaml cannot be read/],
    ['hsms: 1\nhsms: 2\n', /line 2, column 1: this name is already used/],
    ['{"hsms": 1, "hsms": 2}', /line 1, column 13: this name is already used/],
    ['secretAccessKey: "hidden\n', /^(?!.*hidden).*keyspan\.yaml cannot be read: line 2, column 1/],
  ])('%j', async (yaml, pattern) => {
    expect(await refused(yaml)).toMatch(pattern);
  });

  test.each([
    [['--hsms', '0'], /^KeyspanConfig: .*\bhsms\b/],
    [['--hsms', ''], /^KeyspanConfig: .*\bhsms\b/],
    [['--region', 'x'], /^KeyspanConfig: .*\bregion\b/],
    [['--start-timeout', '0'], /^KeyspanConfig: .*\bstartTimeoutSeconds\b/],
    [['--dance'], /^KeyspanUsage: .*dance/],
    [['--hsms'], /^KeyspanUsage: .*hsms/],
    [['three'], /^KeyspanUsage: .*three/],
  ])('%j', async (args, pattern) => {
    expect(await refused(undefined, ...args)).toMatch(pattern);
  });

  test('a file written on Windows is read, or refused because of its encoding', async () => {
    const home = temporaryDirectory();
    const write = (text: string, encoding: 'utf16le' | 'latin1'): void =>
      writeFileSync(join(home, 'keyspan.yaml'), text, encoding);
    write('\ufeffpkcs11User: jörg\r\n', 'utf16le');
    expect(await readConfig(['--home', home])).toMatchObject({ pkcs11User: 'jörg' });
    write('pkcs11User: jörg\r\n', 'latin1');
    await expect(readConfig(['--home', home])).rejects.toThrow(/: line 1 is not UTF-8/);
  });

  test('an unreadable file is not ignored', async () => {
    const home = temporaryDirectory();
    mkdirSync(join(home, 'keyspan.yaml'));
    await expect(readConfig(['--home', home])).rejects.toThrow(/keyspan\.yaml cannot be read/);
  });
});
