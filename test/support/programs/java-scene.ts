import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { createPublicKey, verify } from 'node:crypto';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { installClient, type InstalledClient } from '../pkcs11/client-layout.js';
import { testedFile, testedNode } from '../daemon/tested-copy.js';

export const QUICK_START = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC';
/** What the programs sign. */
export const MESSAGE = Buffer.from('an order');
const PROGRAMS = packageFile('test/jce/programs');

/** A running `Signer.java`. */
export interface Signer {
  readonly child: ChildProcess;
  /** of the token key that it has generated, as SPKI in base64 */
  readonly publicKey: string;
  readonly ask: (command: string) => Promise<string>;
}

/** A daemon with an installed client, and compiled programs of `test/jce/programs`. */
export class JavaScene implements AsyncDisposable {
  readonly daemon: DaemonFixture;
  readonly client: InstalledClient;
  readonly jar: string;
  readonly classPath: string;
  readonly #children: ChildProcess[] = [];

  private constructor(daemon: DaemonFixture, client: InstalledClient) {
    this.daemon = daemon;
    this.client = client;
    this.jar = client.layout.path('java/cloudhsm-jce-5.18.0.jar');
    this.classPath = `classes:${this.jar}`;
  }

  static async start(options: FixtureOptions, programs: readonly string[]): Promise<JavaScene> {
    return await JavaScene.on(await DaemonFixture.start(options), programs);
  }

  /** The daemon is disposed of with the scene. */
  static async on(daemon: DaemonFixture, programs: readonly string[]): Promise<JavaScene> {
    try {
      const scene = new JavaScene(daemon, await installClient(daemon));
      const sources = programs.map((name) => join(PROGRAMS, `${name}.java`));
      const paths = ['-cp', scene.jar, '-sourcepath', PROGRAMS, '-d', 'classes'];
      await scene.run('javac', ['-encoding', 'UTF-8', '-proc:none', ...paths, ...sources]);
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

  /** @returns the standard output of a program, which must succeed */
  async run(program: string, args: readonly string[], env: object = {}): Promise<string> {
    return (await promisify(execFile)(program, args, this.#spawnOptions(env))).stdout;
  }

  java(args: readonly string[], env: object = {}): Promise<string> {
    return this.run('java', ['-cp', this.classPath, ...args], env);
  }

  keyspan(line: string): Promise<string> {
    return this.run(testedNode(), [testedFile('dist/cli/keyspan.cjs'), ...line.split(' ')]);
  }

  /**
   * Enables clear key extraction and plain ECDH, which `Algorithms.java` needs.
   * @returns a function that disables them again
   */
  async allowClearSecrets(): Promise<() => Promise<void>> {
    const configure = (verb: string): Promise<void> =>
      this.client.configure(
        'jce',
        `--${verb}-clear-key-extraction-in-software`,
        `--${verb}-ecdh-without-kdf`,
      );
    await configure('enable');
    return () => configure('disable');
  }

  /** It is killed with the scene. */
  async startSigner(label: string, env: object = {}): Promise<Signer> {
    const child = spawn('java', ['-cp', this.classPath, 'Signer', label], this.#spawnOptions(env));
    this.#children.push(child);
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const read = async (): Promise<string> => String((await lines.next()).value);
    const ask = (command: string): Promise<string> => (child.stdin.write(`${command}\n`), read());
    return { child, ask, publicKey: await read() };
  }

  #spawnOptions(more: object): { env: NodeJS.ProcessEnv; cwd: string } {
    const { root } = this.daemon.home;
    const own = { KEYSPAN_HOME: root, JAVA_TOOL_OPTIONS: QUICK_START };
    return { env: { ...process.env, ...this.client.env, ...own, ...more }, cwd: root };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.kill();
    await this.daemon[Symbol.asyncDispose]();
  }
}

/** Expects a program to pass this many checks, and to fail none. */
export function expectChecks(output: string, count: number): void {
  const lines = output.trim().split('\n');
  expect(lines.filter((line) => !line.startsWith('ok '))).toEqual([]);
  expect(lines).toHaveLength(count);
}

/** Expects an ECDSA signature of `MESSAGE`. Both arguments are in base64. */
export function expectSignature(signature: string, { publicKey }: { publicKey: string }): void {
  expect(signature).toMatch(/^[\w+/=]+$/);
  const spki = Buffer.from(publicKey, 'base64');
  const key = createPublicKey({ key: spki, format: 'der', type: 'spki' });
  expect(verify('sha256', MESSAGE, key, Buffer.from(signature, 'base64'))).toBe(true);
}
