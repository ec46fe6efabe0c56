import type { ProxyAccess } from '../../protocol/xks/signed-request.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificatesPem } from '../../core/text/input-keys.js';
import { decodeJson } from '../../core/text/input-json.js';
import { line } from '../../core/text/printable-text.js';
import { open, text, validate } from '../../protocol/schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';

export interface ProxyOptions {
  readonly url: string;
  /** a file in the JSON format of the AWS console */
  readonly credential: string;
  readonly region?: string;
}

const credentialFile = open({
  XksProxyUriPath: text({ max: XKS_BOUNDS.path_chars, pattern: /^[A-Za-z0-9/_-]*\/kms\/xks\/v1$/ }),
  XksProxyAuthenticationCredential: open({
    AccessKeyId: text({ max: 128 }),
    RawSecretAccessKey: text({ max: 128 }),
  }),
});

/** @throws KeyspanError KeyspanUsage */
export function readProxyAccess({
  url,
  credential,
  region = 'us-east-1',
}: ProxyOptions): ProxyAccess {
  if (!/^https:\/\/[^/?#@]+\/?$/.test(url) || !URL.canParse(url)) {
    throw new KeyspanError('KeyspanUsage', 'the URL must be https://HOST or https://HOST:PORT');
  }
  const json = readInputFile(credential, LIMITS.settings_file_max_bytes, decodeJson);
  const read = validate(credentialFile, json, (reason) => {
    const message = line`${credential} is not a credential in the JSON format of the AWS console`;
    return new KeyspanError('KeyspanUsage', `${message}: ${reason}`);
  });
  const { AccessKeyId, RawSecretAccessKey } = read.XksProxyAuthenticationCredential;
  return {
    endpoint: url.replace(/\/$/, ''),
    uriPath: read.XksProxyUriPath,
    region,
    accessKeyId: AccessKeyId,
    secretAccessKey: Buffer.from(RawSecretAccessKey),
  };
}

/** The certificates of `--ca`, in PEM. */
export const readCa = (path: string | undefined): string | undefined =>
  path && readInputFile(path, LIMITS.certificate_file_max_bytes, readCertificatesPem);
