import { join } from 'node:path';
import { expect } from 'vitest';
import { DaemonFixture } from '../daemon/daemon-fixture.js';
import { quickKeyspan } from '../daemon/quick-command.js';

const SETTINGS = { hsms: 1, port: 0 };

/** A real daemon, and the commands from which histories are built. */
export class RealInstallation implements AsyncDisposable {
  readonly daemon = DaemonFixture.ofTest();

  static async start(): Promise<RealInstallation> {
    const real = new RealInstallation();
    await real.daemon.up(SETTINGS);
    return real;
  }

  /** Runs a command that must succeed. A line is split at its spaces. */
  async run(line: string | string[], input = ''): Promise<{ stdout: string; stderr: string }> {
    const args = typeof line === 'string' ? line.split(' ') : line;
    const options = { home: this.daemon.home.root, input: Buffer.from(input) };
    const { code, stdout, stderr } = await quickKeyspan(args, options);
    expect(code, `${args.join(' ')}: ${stderr}`).toBe(0);
    return { stdout: stdout.toString().trimEnd(), stderr };
  }

  async text(line: string | string[]): Promise<string> {
    return (await this.run(line)).stdout;
  }

  async restart(whileStopped?: () => Promise<void>): Promise<void> {
    await this.daemon.down();
    await whileStopped?.();
    await this.daemon.up(SETTINGS);
  }

  /** @returns the id of the key store's new cluster */
  async createKeyStore(name: string): Promise<string> {
    await this.run(`key-store create ${name}`);
    return JSON.parse(await this.text(`key-store show ${name} --json`)).cluster;
  }

  /** Creates a KMS key, and a ciphertext for `expectDecrypts`. */
  async createKey(store: string): Promise<string> {
    const key = await this.text(`key create --key-store ${store}`);
    await this.run(['encrypt', '-', '--key', key, '-o', this.#ciphertextFile(key)], key);
    return key;
  }

  async expectDecrypts(key: string): Promise<void> {
    expect(await this.text(['decrypt', this.#ciphertextFile(key)])).toBe(key);
  }

  #ciphertextFile(key: string): string {
    return join(this.daemon.home.root, `${key}.encrypted`);
  }

  /** The key is deleted after seven days. */
  async scheduleDeletion(KeyId: string): Promise<void> {
    await this.run(`call ScheduleKeyDeletion ${JSON.stringify({ KeyId, PendingWindowInDays: 7 })}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}
