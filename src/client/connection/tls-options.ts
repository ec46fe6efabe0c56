import { KeyspanError } from '../../core/errors.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import {
  readCertificates,
  readCertificatesPem,
  readPrivateKey,
  toTlsIdentity,
  type KeyInput,
} from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';

/** The certificates and key from a client's options, in PEM for TLS. */
export interface TlsOptions {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The TLS option `ciphers`. Bun gets none, because its BoringSSL refuses a security level. */
export const chooseCiphers = (): { readonly ciphers?: string } =>
  process.versions['bun'] === undefined ? { ciphers: pinSecurityLevel() } : {};

/**
 * Converts a client's certificates and private key to PEM.
 * @throws KeyspanError KeyspanUsage that names the option and what is wrong with it
 */
export function readTlsOptions(options: {
  readonly ca: KeyInput;
  readonly certificate?: KeyInput | undefined;
  readonly privateKey?: KeyInput | undefined;
}): TlsOptions {
  const { certificate, privateKey = '' } = options;
  // JavaScript callers may also give Node's own list, or nothing for its default trust store
  const isForNode = !options.ca || Array.isArray(options.ca);
  const ca = isForNode ? (options.ca as string) : read('ca', options.ca, readCertificatesPem);
  if (certificate === undefined) return { ca };
  const identity = toTlsIdentity(
    read('certificate', certificate, readCertificates),
    read('privateKey', privateKey, readPrivateKey),
  );
  if (identity) return { ca, ...identity };
  throw new KeyspanError('KeyspanUsage', 'The private key does not belong to the certificate.');
}

const read = <T>(option: string, input: KeyInput, reader: (input: KeyInput) => T): T =>
  explainInput(
    () => reader(input),
    (reason) => new KeyspanError('KeyspanUsage', `The option ${option} cannot be used: ${reason}`),
  );
