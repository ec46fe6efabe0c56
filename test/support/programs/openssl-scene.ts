import { spawnSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { installClient } from '../pkcs11/client-layout.js';

export const ENGINE = '-engine cloudhsm';
export const PROVIDER = '-provider cloudhsm -provider default';
export const KINDS = ['rsa', 'ec'] as const;

/** The command that signs the scene's file `data`. */
export const sign = (how: string, key: string): string =>
  `openssl dgst ${how} -sha256 -sign ${key} -out signature data`;

/** A daemon with an installed client, and the reference files `rsa.key` and `ec.key`. */
export class OpenSslScene implements AsyncDisposable {
  readonly daemon: DaemonFixture;
  readonly env: NodeJS.ProcessEnv;

  private constructor(daemon: DaemonFixture, env: object) {
    this.daemon = daemon;
    this.env = { ...process.env, ...env, KEYSPAN_HOME: daemon.home.root, SSL_CERT_FILE: devNull };
  }

  static async start(options: FixtureOptions): Promise<OpenSslScene> {
    const daemon = await DaemonFixture.start(options);
    try {
      const client = await installClient(daemon);
      for (const component of ['cli', 'dyn', 'openssl-provider'] as const) {
        if (options.hsms === 1)
          await client.configure(component, '--disable-key-availability-check');
      }
      const scene = new OpenSslScene(daemon, client.env);
      scene.write('data', 'an order of ten');
      const rsa = 'rsa --public-exponent 65537 --modulus-size-bits 2048';
      scene.createKey('rsa', rsa, 'sign=true decrypt=true');
      scene.createKey('ec', 'ec --curve prime256v1');
      return scene;
    } catch (error) {
      await daemon[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** A path in the folder in which programs run. */
  path(name: string): string {
    return join(this.daemon.home.root, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8');
  }

  write(name: string, content: string | Uint8Array): void {
    writeFileSync(this.path(name), content);
  }

  run(line: string, variables: object = {}): { status: number | null; output: string } {
    const [program = '', ...args] = line.split(/ +/);
    const options = { env: { ...this.env, ...variables }, cwd: this.path('.') };
    const { status, stdout, stderr } = spawnSync(program, args, { ...options, encoding: 'utf8' });
    return { status, output: stdout + stderr };
  }

  succeed(line: string, variables: object = {}): string {
    const { status, output } = this.run(line, variables);
    expect(status, output).toBe(0);
    return output;
  }

  expectFailure(line: string, cause: string | RegExp, variables: object = {}): void {
    const { status, output } = this.run(line, variables);
    expect(output).toMatch(cause);
    expect(status).toBe(1);
  }

  /** Generates a key pair in the cluster, and writes its reference to `NAME.key`. */
  createKey(name: string, kind: string, attributes = 'sign=true'): void {
    const labels = `--public-label ${name}-public --private-label ${name}`;
    const key = `${kind} ${labels} --private-attributes ${attributes}`;
    this.succeed(`cloudhsm-cli key generate-asymmetric-pair ${key}`);
    const file = `--encoding reference-pem --path ${name}.key`;
    this.succeed(`cloudhsm-cli key generate-file ${file} --filter attr.label=${name}`);
  }

  publicPem(key: string): string {
    return createPublicKey(this.read(key)).export({ type: 'spki', format: 'pem' });
  }

  expectSignature(how: string, key: string, options = ''): void {
    this.write('public.pem', this.publicPem(key));
    this.succeed(sign(`${how} ${options}`, key));
    this.succeed(`openssl dgst -sha256 ${options} -verify public.pem -signature signature data`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}
