import { spawnSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { runOpenssl } from '../programs/openssl.js';
import { rsaPair } from './rsa-pair.js';

const EC = ['EC', '-pkeyopt'];

/** The openssl arguments that generate each kind of key. */
const KEYS = {
  'P-256': [...EC, 'ec_paramgen_curve:P-256'],
  'P-384': [...EC, 'ec_paramgen_curve:P-384'],
  'P-521': [...EC, 'ec_paramgen_curve:P-521'],
  secp256k1: [...EC, 'ec_paramgen_curve:secp256k1'],
  'P-256 in numbers': [...EC, 'ec_paramgen_curve:P-256', '-pkeyopt', 'ec_param_enc:explicit'],
  'RSA-PSS-2048': ['RSA-PSS', '-pkeyopt', 'rsa_keygen_bits:2048'],
  Ed25519: ['ED25519'],
} as const;

/** Keys of these kinds are not generated, but come from the cache of `rsaPair`. */
const RSA_BITS = { 'RSA-1024': 1_024, 'RSA-2048': 2_048, 'RSA-3072': 3_072, 'RSA-4096': 4_096 };

export type KeyKind = keyof typeof KEYS | keyof typeof RSA_BITS;

export const CA = ['basicConstraints=critical,CA:TRUE'];
export const PSS = ['-sigopt', 'rsa_padding_mode:pss'];

export interface CertificateOptions {
  /** the kind of key to generate, unless an existing key is named for reuse */
  readonly key?: KeyKind;
  readonly keyOf?: string;
  /** if absent, the certificate is self-signed */
  readonly issuer?: string;
  readonly subject?: string;
  /** if absent, the certificate is X.509 v1 */
  readonly extensions?: readonly string[];
  readonly days?: number;
  /** more arguments of `openssl x509` */
  readonly more?: readonly string[];
}

const helpTexts = new Map<string, string>();

function hasOption(command: string, option: string): boolean {
  if (!helpTexts.has(command)) {
    const { stdout, stderr } = spawnSync('openssl', [command, '-help'], { encoding: 'utf8' });
    helpTexts.set(command, stdout + stderr);
  }
  return helpTexts.get(command)?.includes(` ${option} `) ?? false;
}

/** Before OpenSSL 3.2, every certificate without extensions was X.509 v1. */
function signAsVersion1(): string[] {
  return hasOption('req', '-x509v1') ? ['req', '-x509v1', '-config', devNull] : ['x509', '-req'];
}

/** Since OpenSSL 3.4, an expired certificate needs dates instead of a negative number of days. */
function lasting(days: number): string[] {
  if (days > 0 || !hasOption('x509', '-not_after')) return ['-days', String(days)];
  return ['-not_before', '20200101000000Z', '-not_after', '20200102000000Z'];
}

const byAuthority = (name: string): string[] => ['-CA', `${name}.crt`, '-CAkey', `${name}.key`];

/** Creates keys and certificates with openssl, as an operator would, in a temporary folder. */
export class OpensslAuthorities implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'keyspan-openssl-'));
  #serial = 1;
  /** counted for each size, so that all tests share the first large keys */
  readonly #rsaKeys = new Map<KeyKind, number>();
  /** certificate requests, by private key and subject */
  readonly #requests = new Map<string, string>();

  newKey(name: string, kind: KeyKind): void {
    if (kind in KEYS) {
      const key = KEYS[kind as keyof typeof KEYS];
      this.openssl('genpkey', '-algorithm', ...key, '-out', `${name}.key`);
      return;
    }
    const used = this.#rsaKeys.get(kind) ?? 0;
    const { privateKey } = rsaPair(RSA_BITS[kind as keyof typeof RSA_BITS], used);
    this.#rsaKeys.set(kind, used + 1);
    const pem = privateKey.export({ format: 'pem', type: 'pkcs8' });
    writeFileSync(this.#path(`${name}.key`), pem);
  }

  /** SubjectPublicKeyInfo. */
  publicKey(name: string): Buffer {
    return createPublicKey(this.#read(`${name}.key`)).export({ format: 'der', type: 'spki' });
  }

  /** PKCS #8 in PEM. */
  privateKey(name: string): string {
    return this.#read(`${name}.key`);
  }

  /** Issues a certificate in PEM. It can later issue others under `name`. */
  certify(name: string, wanted: CertificateOptions = {}): string {
    const { key = 'P-256', keyOf, issuer, subject = `/CN=${name}`, extensions } = wanted;
    const request = keyOf === undefined ? this.#newRequest(name, key, subject) : undefined;
    if (keyOf !== undefined) writeFileSync(this.#path(`${name}.key`), this.#read(`${keyOf}.key`));
    const csr = request ?? this.#getRequest(keyOf ?? name, subject);
    const { days = 3652, more = [] } = wanted;
    const command = extensions
      ? ['x509', '-req', '-extfile', this.#write(`${name}.ext`, extensions)]
      : signAsVersion1();
    const signer = issuer === undefined ? ['-key', `${name}.key`] : byAuthority(issuer);
    const args = [...lasting(days), ...signer, ...this.#nextSerial(), ...more];
    this.openssl(...command, '-in', csr, ...args, '-out', `${name}.crt`);
    return this.#read(`${name}.crt`);
  }

  /**
   * Creates a key and its certificate request, in a single process if openssl generates the key.
   */
  #newRequest(name: string, kind: KeyKind, subject: string): string {
    if (!(kind in KEYS)) {
      this.newKey(name, kind);
      return this.#getRequest(name, subject);
    }
    const key = ['-newkey', ...KEYS[kind as keyof typeof KEYS], '-noenc', '-keyout', `${name}.key`];
    this.openssl('req', '-new', ...key, '-subj', subject, '-out', `${name}.csr`);
    return `${name}.csr`;
  }

  /** Returns the request for this key and subject, creating it on first use. */
  #getRequest(key: string, subject: string): string {
    const id = this.privateKey(key) + subject;
    const made = this.#requests.get(id);
    if (made !== undefined) return made;
    const csr = `request-${this.#requests.size}.csr`;
    this.openssl('req', '-new', '-key', `${key}.key`, '-subj', subject, '-out', csr);
    this.#requests.set(id, csr);
    return csr;
  }

  /** Signs a certificate request (PEM), which gives an X.509 v1 certificate. */
  signRequest(request: string, issuer: string): string {
    writeFileSync(this.#path('request.csr'), request);
    const args = ['-in', 'request.csr', ...byAuthority(issuer), ...this.#nextSerial()];
    return this.openssl(...signAsVersion1(), ...args);
  }

  openssl(...args: readonly string[]): string {
    return runOpenssl(args, this.#folder).toString();
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #nextSerial(): string[] {
    return ['-set_serial', String((this.#serial += 1))];
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  #read(name: string): string {
    return readFileSync(this.#path(name), 'utf8');
  }

  #write(name: string, lines: readonly string[]): string {
    writeFileSync(this.#path(name), `${lines.join('\n')}\n`);
    return name;
  }
}
