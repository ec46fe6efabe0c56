import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Runs openssl without the system's root certificates, because reading them takes three quarters of
 * the time of `x509`.
 */
export function runOpenssl(args: readonly string[], cwd?: string): Buffer {
  const env = { ...process.env, SSL_CERT_FILE: devNull };
  return execFileSync('openssl', args, { cwd, env, stdio: 'pipe' });
}

/**
 * The openssl command with its own temporary files, for checking Keyspan's results independently.
 */
export class OpenSsl implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'keyspan-openssl-'));
  #count = 0;

  /**
   * Writes these bytes to a new file.
   * @returns its path
   */
  file(bytes: Uint8Array | string): string {
    this.#count += 1;
    const path = join(this.folder, `file-${this.#count}`);
    writeFileSync(path, bytes, { mode: 0o600 });
    return path;
  }

  run(...args: readonly string[]): Buffer {
    return runOpenssl(args);
  }

  /** Whether the command succeeds. */
  succeeds(...args: readonly string[]): boolean {
    try {
      this.run(...args);
      return true;
    } catch {
      return false;
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/**
 * Converts r and s to the ECDSA signature format that OpenSSL expects (ECDSA-Sig-Value, RFC 3279).
 */
export function ecdsaDer(raw: Uint8Array): Buffer {
  const half = raw.length / 2;
  const numbers = [raw.subarray(0, half), raw.subarray(half)].map((scalar) => {
    const first = scalar.findIndex((byte) => byte !== 0);
    const digits = Buffer.from(scalar.subarray(first));
    const sign = (digits[0] ?? 0) >= 0x80 ? Buffer.of(0) : Buffer.alloc(0);
    const value = Buffer.concat([sign, digits]);
    return Buffer.concat([Buffer.of(0x02, value.length), value]);
  });
  const body = Buffer.concat(numbers);
  const length = body.length < 0x80 ? [body.length] : [0x81, body.length];
  return Buffer.concat([Buffer.from([0x30, ...length]), body]);
}
