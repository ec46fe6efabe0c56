import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import {
  reachesStandardOutput,
  STANDARD_OUTPUT,
  writeOutputFile,
} from '../../terminal/file-target.js';
import { withHint } from '../../terminal/error-text.js';
import { EXIT, printJson } from '../../terminal/output.js';
import { nameKey } from './key-text.js';
import { callKms, findKey, type KeyOptions } from './key-verbs.js';

interface PublicKeyOptions extends KeyOptions {
  readonly format?: 'pem' | 'der';
  readonly output?: string;
}

/** Exports a key's SubjectPublicKeyInfo. */
export async function exportPublicKey(options: PublicKeyOptions): Promise<number> {
  const {
    output = STANDARD_OUTPUT,
    json,
    format = output.endsWith('.der') ? 'der' : 'pem',
  } = options;
  const toFile = !reachesStandardOutput(output);
  if (format === 'der' && !toFile && !json && process.stdout.isTTY) {
    throw new KeyspanError('KeyspanUsage', 'DER is binary. Write it to a file with -o FILE.');
  }
  const key = await findKey(options);
  const { arn, region, account, spec, usage } = key;
  if (/^(?:SYMMETRIC|HMAC)_/.test(spec)) {
    const message = line`${nameKey(key)} is a symmetric key (${spec}), so it has no public key.`;
    const hint = '`keyspan key create --usage sign` creates a key pair.';
    throw withHint(new KeyspanError('UnsupportedOperationException', message), hint);
  }
  const caller = { ...options, region, account };
  const { PublicKey: base64 } = await callKms(caller, 'GetPublicKey', { KeyId: arn });
  const publicKey = format === 'pem' ? toPem(base64) : base64;
  const content = Buffer.from(publicKey, format === 'pem' ? 'ascii' : 'base64');
  if (toFile) writeOutputFile(output, content);
  if (json) printJson({ arn, spec, usage, publicKey });
  else if (!toFile) process.stdout.write(content);
  return EXIT.ok;
}

const toPem = (base64: string): string =>
  `-----BEGIN PUBLIC KEY-----\n${base64.replaceAll(/.{1,64}/g, '$&\n')}-----END PUBLIC KEY-----\n`;
