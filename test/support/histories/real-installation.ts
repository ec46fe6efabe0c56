import { execFile } from 'node:child_process';
import { cp, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { quickKeyspan } from '../daemon/quick-command.js';

/** A real daemon, and the commands from which histories are built. */
export class RealInstallation implements AsyncDisposable {
  readonly daemon = DaemonFixture.ofTest();
  readonly #settings: FixtureOptions;
  #pkcs11Variables: Record<string, string> | undefined;

  constructor(settings: FixtureOptions) {
    this.#settings = { hsms: 1, port: 0, ...settings };
  }

  static async start(settings: FixtureOptions = {}): Promise<RealInstallation> {
    const real = new RealInstallation(settings);
    await real.up();
    return real;
  }

  async up(): Promise<void> {
    await this.daemon.up(this.#settings);
  }

  /** Copies the home, whether or not its daemon runs. The copy is not started. */
  async copy(settings: FixtureOptions = {}): Promise<RealInstallation> {
    const copy = new RealInstallation({ ...this.#settings, ...settings });
    await promisify(execFile)('cp', ['-a', `${this.daemon.home.root}/.`, copy.daemon.home.root]);
    return copy;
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

  async json<Result>(line: string): Promise<Result> {
    return JSON.parse(await this.text(`${line} --json`));
  }

  /** What applications need to reach the PKCS #11 module. A restart does not change it. */
  async readPkcs11Variables(): Promise<Record<string, string>> {
    return (this.#pkcs11Variables ??= await this.json<Record<string, string>>('pkcs11 env'));
  }

  async restart(whileStopped?: () => Promise<void>): Promise<void> {
    await this.daemon.down();
    await whileStopped?.();
    await this.up();
  }

  async killAndRestart(): Promise<void> {
    await this.daemon.kill();
    await this.up();
  }

  /** Restarts the daemon, and meanwhile saves its database in the home. */
  async saveDatabase(name: string): Promise<void> {
    const { store } = this.daemon.home;
    await this.restart(() => cp(store, `${store}-${name}`, { recursive: true }));
  }

  /** Restarts the daemon on a saved database, and saves the one that it had. */
  async replaceDatabase({ saved, replaced }: { saved: string; replaced: string }): Promise<void> {
    const { store } = this.daemon.home;
    await this.restart(async () => {
      await rename(store, `${store}-${replaced}`);
      await cp(`${store}-${saved}`, store, { recursive: true });
    });
  }

  async isStoreBehind(): Promise<boolean> {
    return (await this.daemon.status()).cluster.storeBehind ?? false;
  }

  /** @returns the id of the key store's new cluster */
  async createKeyStore(name: string): Promise<string> {
    await this.run(`key-store create ${name}`);
    return JSON.parse(await this.text(`key-store show ${name} --json`)).cluster;
  }

  /** Creates a KMS key, and a ciphertext for `expectDecrypts`. */
  async createKey(store: string, flags: readonly string[] = []): Promise<string> {
    const key = await this.text(['key', 'create', '--key-store', store, ...flags]);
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
