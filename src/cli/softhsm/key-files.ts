// The files of `keyspan token import`.
import { spawnSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readBundle } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';

interface Bundle {
  readonly privateKey?: string | undefined;
  readonly certificates?: string | undefined;
}

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

/**
 * Collects one private key and any number of certificates.
 * @param askPassword is called for each file that is encrypted
 * @throws FileError, InputError, KeyspanError KeyspanUsage
 */
export async function readKeyFiles(
  paths: readonly string[],
  askPassword: (path: string) => Promise<string>,
): Promise<Bundle> {
  const bundles: Bundle[] = [];
  for (const path of paths) bundles.push(await readKeyFile(path, askPassword));
  const [privateKey, another] = new Set(bundles.flatMap((one) => one.privateKey ?? []));
  if (another) throw usage('The files hold several private keys. Import one at a time.');
  return { privateKey, certificates: bundles.map((one) => one.certificates).join('') || undefined };
}

async function readKeyFile(
  path: string,
  askPassword: (path: string) => Promise<string>,
): Promise<Bundle> {
  const [bytes, found] = readInputFile(
    path,
    LIMITS.token_import_max_bytes,
    (content) => [content, readBundle(content)] as const,
  );
  if (typeof found !== 'string') return found;
  const decrypt = found === 'pkcs12' ? openArchive : decryptKey;
  const pem = decrypt(bytes, '') ?? decrypt(bytes, await askPassword(path));
  const opened = pem === undefined ? undefined : readBundle(pem);
  if (typeof opened === 'object') return opened;
  throw usage(line`The password of ${path} is wrong, or the file is damaged.`);
}

/** @returns the key, followed by the certificates that stood beside it */
function decryptKey(key: Buffer, passphrase: string): string | undefined {
  const text = key.toString('latin1');
  const format = text.includes('-----BEGIN ') ? 'pem' : 'der';
  const certificates = text.match(/-----BEGIN CERTIFICATE-----[^]*?-----END CERTIFICATE-----/g);
  return tryOr(() => {
    const opened = createPrivateKey({ key, format, type: 'pkcs8', passphrase });
    return [opened.export({ format: 'pem', type: 'pkcs8' }), ...(certificates ?? [])].join('\n');
  }, undefined);
}

/** Uses the program, because archives from older tools need OpenSSL's legacy ciphers. */
function openArchive(input: Buffer, password: string): string | undefined {
  const env = { ...process.env, ARCHIVE_PASSWORD: password };
  for (const extra of [[], ['-legacy']]) {
    const args = ['pkcs12', '-nodes', '-passin', 'env:ARCHIVE_PASSWORD', ...extra];
    const options = { input, env, timeout: LIMITS.work_timeout_ms };
    const { status, stdout, error } = spawnSync('openssl', args, options);
    if (status === 0) return stdout.toString();
    if (!error || !('code' in error) || error.code !== 'ENOENT') continue;
    throw usage('Reading PKCS #12 needs the openssl command. Install it, or give files in PEM.');
  }
  return undefined;
}
