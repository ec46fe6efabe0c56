// Builds the installation that the screenshots of the web console show.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

const CLI = new URL('../../dist/cli/keyspan.cjs', import.meta.url).pathname;
const ACCOUNT = 'arn:aws:iam::123456789012';

const policy = (...Statement) => ({ Version: '2012-10-17', Statement });
const ROOT = { Effect: 'Allow', Principal: { AWS: `${ACCOUNT}:root` } };
const trust = policy({ ...ROOT, Action: 'sts:AssumeRole' });

const ORDERS_POLICY = policy(
  { Sid: 'Account', ...ROOT, Action: 'kms:*', Resource: '*' },
  {
    Sid: 'BillingReadsInvoices',
    Effect: 'Allow',
    Principal: { AWS: `${ACCOUNT}:role/billing` },
    Action: 'kms:Decrypt',
    Resource: '*',
    Condition: { StringEquals: { 'kms:EncryptionContext:table': 'invoices' } },
  },
);

const SEED = {
  accounts: {
    123456789012: { roles: ['billing', 'deploy'].map((name) => ({ name, trust })) },
  },
  keys: [
    {
      aliases: ['alias/orders'],
      description: 'Orders and invoices',
      tags: { team: 'shop' },
      policy: ORDERS_POLICY,
      grants: [{ grantee: `${ACCOUNT}:role/deploy`, operations: ['Encrypt', 'DescribeKey'] }],
    },
    { aliases: ['alias/backups'], description: 'Nightly database dumps' },
    { aliases: ['alias/legacy'], description: 'Replaced by alias/orders' },
    { aliases: ['alias/staging'], description: 'Secrets of the staging environment' },
    {
      aliases: ['alias/release'],
      description: 'Signs release archives',
      keySpec: 'ECC_NIST_P256',
      keyUsage: 'SIGN_VERIFY',
    },
    {
      aliases: ['alias/webhooks'],
      description: 'Authenticates webhooks',
      keySpec: 'HMAC_256',
      keyUsage: 'GENERATE_VERIFY_MAC',
    },
  ].map((key, at) => ({ id: `${'73ac5e'[at]}f1d9b24-6c0e-4a7d-9b35-e81f02c4d6a${at}`, ...key })),
};

/** @returns a function that runs `keyspan` on the new installation, and returns its output */
export function startScene(folder) {
  const env = { ...process.env, KEYSPAN_HOME: join(folder, 'home') };
  const keyspan = (words, more = {}) =>
    execFileSync(process.execPath, [CLI, ...words.split(' ')], {
      env: { ...env, ...more },
      encoding: 'utf8',
      stdio: 'pipe',
      timeout: 120_000,
    });
  writeFileSync(join(folder, 'seed.json'), JSON.stringify(SEED));
  keyspan(`up --detach --port 0 --token payroll:rehearsal --seed ${join(folder, 'seed.json')}`);
  return keyspan;
}

/** Gives the keys a history, and the crypto-user some keys. */
export function addHistory(keyspan) {
  keyspan('key rotate orders --every 90');
  keyspan('clock advance 90d');
  keyspan('clock advance 35d');
  keyspan('key rotate orders');
  keyspan('clock advance 20d');
  keyspan('key delete legacy --days 14');
  keyspan('key disable staging');
  const { cryptoUser: user } = JSON.parse(keyspan('credentials --json'));
  const login = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: `${user.username}:${user.password}` };
  keyspan('cloudhsm-cli key generate-symmetric aes --label sessions --key-length-bytes 32', login);
  const pair = 'ec --curve secp256r1 --public-label tls-public --private-label tls';
  keyspan(
    `cloudhsm-cli key generate-asymmetric-pair ${pair} --private-attributes sign=true`,
    login,
  );
  return user;
}

/**
 * Creates keys on the default token, and has one refused.
 * @returns an application that stays logged in
 */
export function useToken(keyspan) {
  const env = { ...process.env, ...JSON.parse(keyspan('pkcs11 env --json')) };
  const { KEYSPAN_PKCS11_MODULE: module, KEYSPAN_P11_SLOT: slot, KEYSPAN_P11_PIN: pin } = env;
  const toArguments = (words) => [
    '--module',
    module,
    ...`--slot ${slot} --pin ${pin} ${words}`.split(' '),
  ];
  // it waits for its input
  const hashing = spawn('pkcs11-tool', toArguments('--login --hash --mechanism SHA256'), { env });
  for (const words of [
    '--keygen --key-type AES:32 --label salaries --id 01 --private',
    '--keypairgen --key-type EC:prime256v1 --label payslips --id 02',
    '--keypairgen --key-type rsa:1024 --label legacy --id 03',
    '--keygen --key-type AES:20',
  ]) {
    spawnSync('pkcs11-tool', toArguments(words), { env });
  }
  return hashing;
}
